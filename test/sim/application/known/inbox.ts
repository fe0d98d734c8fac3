import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

const inbox = { name: 'inbox1', device: 'tabAnn1', way: 'loop' };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

export const inboxFailures: readonly KnownFailure[] = [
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
  {
    title: 'An inbox shows a delayed notification at once',
    check: 'inbox-early',
    program: program('plain', [
      step('inbox', inbox),
      step('send-delayed', { device: 'server', variant: 'library', number: 0, messages: [{ key: 'ann', delayMs: 3000 }] }),
    ]),
  },
  {
    title: 'A markAllRead that waits for a connection also marks the notifications that are sent meanwhile',
    check: 'inbox-marks',
    detail: /sent after markAllRead/,
    program: program('plain', [
      step('inbox', inbox),
      step('silent-network', { number: 0, durationMs: 3000 }, 500),
      step('use-inbox', { name: 'inbox1', variant: 'markAllRead' }),
      step('send', message, 2000),
    ]),
  },
  {
    title: "A page of history waits until other users' markAllRead has walked the topic",
    check: 'work-grows',
    detail: /more entries are read: a page while eight inboxes are marked/,
    program: program('plain', [step('count-work', { variant: 'a page while eight inboxes are marked' })]),
  },
  {
    title: 'unread() omits the notifications behind 200,000 messages that its filter rejects',
    check: 'beyond-a-limit',
    detail: /inbox of a topic with 220,000 later messages gave 0/,
    program: program('plain', [step('exceed-a-limit', { topic: '220,000 later messages', call: 'inbox' })]),
  },
  {
    title: 'An inbox on more than 1,024 partitions reconnects for ever',
    check: 'beyond-a-limit',
    alsoFails: ['lost-false'],
    detail: /inbox of a topic with 1,025 partitions gave TIMEOUT|^inbox of \w+\/shop\/huge/,
    program: program('plain', [step('exceed-a-limit', { topic: '1,025 partitions', call: 'inbox' })]),
  },
];
