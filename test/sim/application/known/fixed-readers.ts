import type { Program } from '../program.ts';
import { program, step } from './fixed.ts';

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

export const fixedReaderFaults: Readonly<Record<string, Program>> = {
  'a filtered stream gets no gap for deleted messages that do not match': program('plain', [
    step('event-source', { ...reader, device: 'tabBob', variant: 'latest', filter: "key = 'ann'" }),
    step('send', { ...message, keys: ['bob'] }, 500),
    step('reset-connections', { number: 0, durationMs: 3000 }, 500),
    step('trim', { durationMs: 3000 }),
    step('send', message, 15_000),
  ]),
  'a transaction does not make each message cost work for every filtered reader': program('plain', [
    step('count-waiting-work', { change: 'a transaction' }),
  ]),
};
