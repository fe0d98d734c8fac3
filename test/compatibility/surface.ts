import { Client } from '@daybook/client';
import * as reference from '../../packages/cli/src/reference.ts';
import { exportsOf } from './exports.ts';
import { currentRoot, startStandalone } from './releases.ts';

/** Public items (`command daybook produce`), each with its details (`--key`). */
export type Surface = Map<string, Set<string>>;
type Items = [item: string, details: string[]][];

interface Command {
  readonly commands: readonly Command[];
  readonly options: readonly { short?: string; long?: string; argChoices?: string[] }[];
  name(): string;
  aliases(): string[];
}

interface ValueSchema {
  properties?: Record<string, ValueSchema>;
  enum?: unknown[];
  minimum?: number;
  maximum?: number;
}

function commandItems(command: Command, parent: string): Items {
  const flags = command.options.flatMap(({ short, long, argChoices = [] }) => [short, long, ...argChoices.map((choice) => `${long}=${choice}`)]);
  return [command.name(), ...command.aliases()].flatMap((name): Items => {
    const item = `${parent} ${name}`;
    return [[item, flags.filter((flag) => flag !== undefined)], ...command.commands.flatMap((child) => commandItems(child, item))];
  });
}

async function commands(): Promise<Items> {
  const shellCommands = reference.shellProgram().commands.flatMap((command) => commandItems(command, 'command daybook shell'));
  return [...commandItems(await reference.program('completion'), 'command'), ...shellCommands];
}

function settingItems(item: string, { properties, enum: choices = [], minimum, maximum }: ValueSchema): Items {
  if (properties !== undefined) return Object.entries(properties).flatMap(([name, schema]) => settingItems(`${item} ${name}`, schema));
  const range = minimum === undefined && maximum === undefined ? [] : [`${minimum ?? '-Infinity'}..${maximum ?? 'Infinity'}`];
  return [[item, [...choices.map((choice) => `=${choice}`), ...range]]];
}

function settings(): Items {
  return Object.entries(reference).flatMap(([name, schema]) => {
    const role = /^(\w+?)(Process)?ConfigSchema$/.exec(name)?.[1];
    if (role === undefined || !('toJSONSchema' in schema)) return [];
    return settingItems(`setting ${role}`, schema.toJSONSchema({ io: 'input', unrepresentable: 'any' }) as ValueSchema);
  });
}

async function routesAt(url: string): Promise<Items> {
  const { paths } = (await (await fetch(`${url}/admin/v2/openapi.json`)).json()) as {
    paths: Record<string, Record<string, { parameters?: { name: string; in: string }[] }>>;
  };
  return Object.entries(paths).map(([path, methods]) => [
    `route ${path.replace(/\{\w+\}/g, '*')}`,
    Object.entries(methods).flatMap(([method, { parameters = [] }]) => [
      method,
      ...parameters.filter((parameter) => parameter.in === 'query').map(({ name }) => `${method}?${name}`),
    ]),
  ]);
}

/** Metrics with their types and label names. Those of the Node.js runtime depend on the platform. */
export async function metricsAt(url: string): Promise<Items> {
  const text = await (await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(30_000) })).text();
  return Array.from(text.matchAll(/^# TYPE (?!nodejs_|process_)(\w+) (\w+)(?:\n\w+\{(.*)\})?/gm), ([, name, type = '', labels = '']) => [
    `metric ${name}`,
    [type, ...(labels.match(/\w+=(?=")/g) ?? [])],
  ]);
}

async function served(): Promise<Items> {
  const { url, program } = await startStandalone(currentRoot);
  const client = new Client(url);
  try {
    const consumer = await client.consumer('orders', 'billing');
    await client.producer('orders').send('order');
    await consumer.receive();
    return [...(await routesAt(url)), ...(await metricsAt(url))];
  } finally {
    await client.close();
    await program.kill9();
  }
}

/** Reads the surface of this checkout. */
export async function currentSurface(): Promise<Surface> {
  return union([...(await exportsOf(currentRoot)), ...(await commands()), ...settings(), ...(await served())]);
}

export function union(items: Iterable<readonly [string, Iterable<string>]>): Surface {
  const surface: Surface = new Map();
  for (const [item, details] of items) surface.set(item, new Set([...(surface.get(item) ?? []), ...details]));
  return surface;
}

export function formatSurface(surface: Surface): string {
  const lines = Array.from(surface, ([item, details]) => `${[`${item}:`, ...[...details].sort()].join(' ')}\n`);
  return lines.sort().join('');
}

export function parseSurface(text: string): Surface {
  return union(Array.from(text.matchAll(/^(\w[^:\n]*):(.*)$/gm), ([, item = '', details = '']) => [item, details.match(/\S+/g) ?? []]));
}

/** A range of values may widen. Every other detail stays as it is. */
function covers(detail: string, promised: string): boolean {
  const [min = Number.NaN, max = Number.NaN] = detail.split('..').map(Number);
  const [promisedMin = Number.NaN, promisedMax = Number.NaN] = promised.split('..').map(Number);
  return detail === promised || (min <= promisedMin && max >= promisedMax);
}

/** Lists the promised items and details that `actual` lacks. */
export function missingFrom(actual: Surface, promised: Surface): string[] {
  return [...promised].flatMap(([item, details]) => {
    const found = actual.get(item);
    if (found === undefined) return item;
    const missing = [...details].filter((wanted) => ![...found].some((detail) => covers(detail, wanted)));
    return missing.length === 0 ? [] : `${item}: ${missing.join(' ')}`;
  });
}
