import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

const reader = { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'loop', restMs: 0 };
const inbox = { name: 'inbox1', device: 'tabAnn1', way: 'loop' };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

export const readingFailures: readonly KnownFailure[] = [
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
      step('reset-connections', { number: 0, durationMs: 3000 }, 500),
      step('trim', { durationMs: 3000 }),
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
    title: 'A user stays present while the browser keeps the page that it has left',
    check: 'presence-leaving',
    detail: /back\/forward cache/,
    program: program('plain', [
      step('presence', { name: 'presence1', device: 'web1' }),
      step('presence', { name: 'presence2', device: 'tabAnn1' }),
      step('use-presence', { name: 'presence2', variant: 'navigate' }, 500),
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
  {
    title: 'After one transaction, each message costs work for every filtered reader',
    check: 'work-for-readers',
    detail: /after a transaction/,
    program: program('plain', [step('count-waiting-work', { change: 'a transaction' })]),
  },
];
