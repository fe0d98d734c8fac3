import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

export const readingFailures: readonly KnownFailure[] = [
  {
    title: 'A filtered reader or stream gets the event gap for deleted messages that do not match',
    check: 'gap-false',
    detail: /no deleted message matches its filter/,
    program: program('plain', [
      step('event-source', { ...reader, device: 'tabBob', variant: 'latest', filter: "key = 'ann'" }),
      step('send', { ...message, keys: ['bob'] }, 500),
      step('reset-connections', { number: 0, durationMs: 3000 }, 500),
      step('trim', { durationMs: 3000 }),
      step('send', message, 15_000),
    ]),
  },
  {
    title: 'After one transaction, each message costs work for every filtered reader',
    check: 'work-for-readers',
    detail: /after a transaction/,
    program: program('plain', [step('count-waiting-work', { change: 'a transaction' })]),
  },
];
