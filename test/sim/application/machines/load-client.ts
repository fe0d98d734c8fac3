import { compileFunction } from 'node:vm';
import { clientScript } from './client-script.ts';

type Library = typeof import('@daybook/client') & typeof import('@daybook/client/tokens');

const body = `'use strict';
const { setTimeout, clearTimeout, performance, Date, Math, crypto, fetch, console } = globalThis;
${clientScript}
return library;`;

/** Evaluates `@daybook/client` anew with these globals. Each device so gets a library with its own timers, clock and network. */
export const loadClient = compileFunction(body, ['globalThis'], { filename: 'simulated-client.js' }) as (globals: object) => Library;
