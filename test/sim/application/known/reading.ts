import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const pages = { name: 'history1', device: 'tabCy1', variant: 'before a reader', restMs: 0, count: 2 };
const inbox = { name: 'inbox1', device: 'tabAnn1', way: 'loop' };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

export const readingFailures: readonly KnownFailure[] = [
  {
    title: "A reader's receive() without a timeout returns undefined after 30 s",
    check: 'receive-timeout',
    detail: /without a timeoutMs returned undefined/,
    program: program('plain', [step('read', { ...reader, way: 'receive' }), step('send', message, 31_000)]),
  },
  {
    title: "An inbox's receive() waits up to twice its timeout while the inbox connects",
    check: 'receive-timeout',
    detail: /of inbox\d+ took/,
    program: program('plain', [step('inbox', { ...inbox, way: 'timeout' })], { latencyMaxMs: 40 }),
  },
  {
    title: 'History before the first message of a reader with `last` repeats messages of that reader, on several partitions',
    check: 'reader-repeat',
    detail: /with its reader .* twice/,
    program: program('partitioned', [step('send', message, 0), step('history', pages, 10)], { seed: 126, latencyMaxMs: 40 }),
  },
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
    title: 'A filtered reader or stream gets the event gap for deleted messages that do not match',
    check: 'gap-false',
    detail: /no deleted message matches its filter/,
    program: program('plain', [
      step('event-source', { ...reader, device: 'tabBob', variant: 'latest', filter: "key = 'ann'" }),
      step('send', { ...message, keys: ['bob'] }, 500),
      step('trim', { durationMs: 3000 }, 500),
      step('send', message, 15_000),
    ]),
  },
  {
    title: 'After a token has become wider, an inbox first shows the added notifications as read',
    check: 'inbox-marks',
    detail: /no device has marked it, after a change of rights/,
    program: program('plain', [
      step('inbox', inbox),
      step('send', message, 500),
      step('change-rights', { number: 0, choice: 'all' }, 500),
      step('rotate-issuer', { number: 0 }),
    ]),
  },
  {
    title: "Each markRead reads all of the inbox's unread notifications again, up to 1,000",
    check: 'work-grows',
    detail: /more entries are read: a mark after many marks/,
    program: program('plain', [step('count-work', { variant: 'a mark after many marks' })]),
  },
];
