import type { Program, Shape } from '../program.js';
import type { KnownFailure } from './known-failure.js';

/** Each step is its kind, the pause before it, and its arguments. */
function program(shape: Shape, ...steps: [kind: string, afterMs: number, args: object][]): Program {
  const all = steps.map(([kind, afterMs, args]) => ({ kind, afterMs, args: { tenant: 'acme' as const, ...args } }));
  return { seed: 1, brokersCount: 2, latencyMaxMs: 1, shapes: { acme: shape, beta: 'plain' }, steps: all };
}

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const pages = { name: 'history1', device: 'web1', variant: 'all', restMs: 0, count: 2 };
const message = { device: 'acmeServer1', keys: ['ann'], color: 'red' };

export const readingFailures: readonly KnownFailure[] = [
  {
    title: 'A reader whose startTime is in the future gets earlier messages',
    check: 'start-time',
    detail: /before its start in the future/,
    program: program('plain', ['read', 0, { ...reader, variant: 'time', number: -2000 }], ['send', 500, message]),
  },
  {
    title: "A reader's receive() without a timeout returns undefined after 30 s",
    check: 'receive-timeout',
    detail: /without a timeoutMs returned undefined/,
    program: program('plain', ['read', 0, { ...reader, way: 'receive' }], ['send', 31_000, message]),
  },
  {
    title: 'History before the first message of a reader with `last` repeats messages of that reader, on several partitions',
    check: 'reader-repeat',
    detail: /with its reader .* twice/,
    program: {
      ...program(
        'partitioned',
        ['send', 0, { ...message, device: 'acmeServer2', keys: ['ann', 'cy'] }],
        ['history', 10, { ...pages, device: 'tabCy1', variant: 'before a reader' }],
      ),
      seed: 126,
      latencyMaxMs: 40,
    },
  },
  {
    title: "An inbox's receive() waits up to twice its timeout while the inbox connects",
    check: 'receive-timeout',
    detail: /of inbox\d+ took/,
    program: { ...program('plain', ['inbox', 0, { name: 'inbox1', device: 'web1', way: 'timeout' }]), latencyMaxMs: 40 },
  },
  {
    title: 'A tab that reconnects replaces the newer presence state of another tab with its old one',
    check: 'presence-state',
    detail: /who has ([2-9]|\d\d) tabs/,
    program: program(
      'plain',
      ['presence', 0, { name: 'presence1', device: 'tabCy1', state: 1 }],
      ['presence', 500, { name: 'presence2', device: 'tabCy2', state: 2 }],
      ['device-sleeps', 500, { number: 0, durationMs: 90_000 }],
    ),
  },
  {
    title: 'A filtered reader or stream gets the event gap for deleted messages that do not match',
    check: 'gap-false',
    detail: /no deleted message matches its filter/,
    program: program(
      'plain',
      ['event-source', 0, { ...reader, device: 'tabBob', variant: 'latest', filter: "key = 'ann'" }],
      ['send', 500, { ...message, keys: ['bob'] }],
      ['trim', 500, { durationMs: 3000 }],
      ['send', 15_000, message],
    ),
  },
  {
    title: 'After a token has become wider, an inbox first shows the added notifications as read',
    check: 'inbox-marks',
    detail: /no device has marked it, after a change of rights/,
    program: program(
      'plain',
      ['inbox', 0, { name: 'inbox1', device: 'tabAnn1', way: 'loop' }],
      ['send', 500, { ...message, keys: ['ann', 'cy'] }],
      ['change-rights', 500, { number: 0, choice: 'all' }],
      ['rotate-issuer', 0, { number: 0, choice: '' }],
    ),
  },
  {
    title: "Each markRead reads all of the inbox's unread notifications again, up to 1,000",
    check: 'work-grows',
    detail: /more entries are read: a mark after many marks/,
    program: program('plain', ['count-work', 0, { variant: 'a mark after many marks' }]),
  },
  {
    title: 'A reader with `last` that opens during a split misses the messages of the parent',
    check: 'start-last',
    detail: /missed m|messages, and not/,
    kinds: [['split', 'merge']],
    program: program(
      'scalable',
      ['send', 0, message],
      ['split', 100, { number: 0 }],
      ['read', 1, { ...reader, device: 'web2', variant: 'last', number: 1000 }],
    ),
  },
];
