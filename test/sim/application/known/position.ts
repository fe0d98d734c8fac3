import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

export const positionFailures: readonly KnownFailure[] = [
  {
    title: 'A reader with `last` that opens during a split misses the messages of the parent',
    check: 'start-last',
    detail: /missed m|messages, and not/,
    kinds: [['split', 'merge']],
    program: program('scalable', [
      step('send', message),
      step('split', { number: 0 }),
      step('read', { ...reader, device: 'web2', variant: 'last', number: 1000 }, 1),
    ]),
  },
  {
    title: 'A stored position or event id resumes on a recreated topic without a notice',
    check: 'gap-missing',
    detail: /across a recreation of its topic/,
    program: program('plain', [
      step('read', reader),
      step('send', message),
      step('resume', { ...reader, awayMs: -1 }),
      step('send', message),
      step('recreate'),
    ]),
  },
  {
    title: 'A reader with a startTime gets no gap for deleted messages from after that time',
    check: 'gap-missing',
    detail: /\(time.* from before it opened/,
    program: program('plain', [
      step('send', message),
      step('trim', { durationMs: 0 }),
      step('read', { ...reader, variant: 'time', number: 3000 }, 1000),
    ]),
  },
  {
    title: 'A new reader from earliest gets the event gap on a scalable topic that was trimmed before it began',
    check: 'gap-false',
    detail: /nothing was deleted since it began, on a scalable topic/,
    kinds: [['split']],
    program: program('scalable', [
      step('send', message),
      step('split', { number: 0 }),
      step('send', message, 500),
      step('trim', { durationMs: 0 }),
      step('read', reader, 1000),
    ]),
  },
  {
    title: 'A reader that has everything gets the event gap at each reconnect, once the segment of its last message is pruned',
    check: 'gap-false',
    detail: /it has missed nothing, on a scalable topic/,
    kinds: [['split']],
    program: program('scalable', [
      step('read', reader),
      step('send', message),
      step('split', { number: 0 }),
      step('trim', { durationMs: 0 }, 500),
      step('minutes-pass'),
      step('reset-connections', { number: 0, durationMs: 0 }),
    ]),
  },
  {
    title: 'A stream that breaks before its first event loses messages, because its start has no data',
    check: 'reader-loss',
    alsoFails: ['start-last', 'start-time', 'gap-missing'],
    detail: /reopened before its first event/,
    program: program('plain', [
      step('event-source', { ...reader, variant: 'latest', ignoresBareIds: true }),
      step('reset-connections', { number: 0, durationMs: 0 }),
      step('send', message),
    ]),
  },
  {
    title: 'An EventSource that connects while the metadata is unavailable gets 503, which ends it',
    check: 'stream-gives-up',
    detail: /status 503/,
    kinds: [['metadata-outage']],
    program: program('plain', [step('metadata-outage', { number: 0, durationMs: 8000 }), step('event-source', reader)]),
  },
  {
    title: "A seek to a message of a scalable topic skips later ones if its producer's clock was ahead",
    check: 'seek-wrong-clock',
    detail: /on a scalable topic.* by 3600000 ms/,
    program: program('scalable', [step('seek-wrong-clock', { variant: 'ahead' })]),
  },
];
