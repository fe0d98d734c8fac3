import type { Program, Step } from '../program.ts';
import { program, step } from './fixed.ts';

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

function awayWhilePruned(meanwhile: readonly Step[]): Program {
  return program('scalable', [
    step('read', reader),
    step('send', message),
    step('resume', { ...reader, awayMs: -1 }),
    step('split', { number: 0 }),
    ...meanwhile,
    step('trim', { durationMs: 0 }, 500),
    step('minutes-pass'),
  ]);
}

/** Programs that showed a fault of a reader's start, position or notices. */
export const fixedPositionFaults: Readonly<Record<string, Program>> = {
  'a reader with `last` that opens during a split misses the messages of the parent': program('scalable', [
    step('send', message),
    step('split', { number: 0 }),
    step('read', { ...reader, device: 'web2', variant: 'last', number: 1000 }, 1),
  ]),
  'a stored position or event id resumes on a recreated topic without a notice': program('plain', [
    step('read', reader),
    step('send', message),
    step('resume', { ...reader, awayMs: -1 }),
    step('send', message),
    step('recreate'),
  ]),
  'a reader with a startTime gets no gap for deleted messages from after that time': program('plain', [
    step('send', message),
    step('trim', { durationMs: 0 }),
    step('read', { ...reader, variant: 'time', number: 3000 }, 1000),
  ]),
  'a new reader from earliest gets the event gap on a scalable topic that was trimmed before it began': program('scalable', [
    step('send', message),
    step('split', { number: 0 }),
    step('send', message, 500),
    step('trim', { durationMs: 0 }),
    step('read', reader, 1000),
  ]),
  'a reader that has everything gets the event gap at each reconnect, once the segment of its last message is pruned': program('scalable', [
    step('read', reader),
    step('send', message),
    step('split', { number: 0 }),
    step('trim', { durationMs: 0 }, 500),
    step('minutes-pass'),
    step('reset-connections', { number: 0, durationMs: 0 }),
  ]),
  'a stream that breaks before its first event loses messages, because its start has no data': program('plain', [
    step('event-source', { ...reader, variant: 'latest', ignoresBareIds: true }),
    step('reset-connections', { number: 0, durationMs: 0 }),
    step('send', message),
  ]),
  'an EventSource that connects while the metadata is unavailable gets 503, which ends it': program('plain', [
    step('metadata-outage', { number: 0, durationMs: 8000 }),
    step('event-source', reader),
  ]),
  "a seek to a message of a scalable topic skips later ones if its producer's clock was ahead": program('scalable', [
    step('seek-wrong-clock', { variant: 'ahead' }),
  ]),
  'a reader that had everything when it left gets the event gap, once the segment of its last message is pruned': awayWhilePruned([]),
  'a reader that has left gets no gap for the messages of a pruned child segment': awayWhilePruned([
    step('send', message, 500),
    step('split', { number: 0 }, 500),
    step('split', { number: 2 }, 500),
  ]),
  'a seek to a deleted date reports no gap': program('scalable', [step('seek-gap', { variant: 'date' })]),
};
