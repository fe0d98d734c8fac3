import type { Program } from '../program.ts';
import { program, step } from './fixed.ts';

const inbox = { name: 'inbox1', device: 'tabAnn1', way: 'loop' };
const message = { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' };

/** Programs that showed a fault of inboxes. */
export const fixedInboxFaults: Readonly<Record<string, Program>> = {
  'after a token has become wider, an inbox first shows the added notifications as read': program('plain', [
    step('inbox', inbox),
    step('send', message, 500),
    step('change-rights', { number: 0, choice: 'all' }, 500),
    step('rotate-issuer', { number: 0 }),
  ]),
  "each markRead reads all of the inbox's unread notifications again, up to 1,000": program('plain', [
    step('count-work', { variant: 'a mark after many marks' }),
  ]),
  'an inbox shows a delayed notification at once': program('plain', [
    step('inbox', inbox),
    step('send-delayed', { device: 'server', variant: 'library', number: 0, messages: [{ key: 'ann', delayMs: 3000 }] }),
  ]),
  'a markAllRead that waits for a connection also marks the notifications that are sent meanwhile': program('plain', [
    step('inbox', inbox),
    step('silent-network', { number: 0, durationMs: 3000 }, 500),
    step('use-inbox', { name: 'inbox1', variant: 'markAllRead' }),
    step('send', message, 2000),
  ]),
  "a page of history waits until other users' markAllRead has walked the topic": program('plain', [
    step('count-work', { variant: 'a page while eight inboxes are marked' }),
  ]),
  'unread() omits the notifications behind 200,000 messages that its filter rejects': program('plain', [
    step('exceed-a-limit', { topic: '220,000 later messages', call: 'inbox' }),
  ]),
  'an inbox on more than 1,024 partitions reconnects for ever': program('plain', [
    step('exceed-a-limit', { topic: '1,025 partitions', call: 'inbox' }),
  ]),
  'after a token has become narrower, an inbox shows the notifications that it hides as read': program('plain', [
    step('change-rights', { number: 0, choice: 'all' }),
    step('inbox', inbox),
    step('send', message, 500),
    step('change-rights', { number: 0, choice: 'own' }, 500),
    step('rotate-issuer', { number: 0 }),
  ]),
  "another tab's narrower token makes an inbox show the notifications that it hides as read": program('plain', [
    step('inbox', { ...inbox, device: 'tabCy1' }),
    step('inbox', { ...inbox, name: 'inbox2', device: 'tabBob' }),
    step('inbox', { ...inbox, name: 'inbox3', device: 'tabCy2' }),
    step('send', message),
    step('change-rights', { number: 2, choice: 'own' }),
  ]),
  'an inbox never shows a delayed notification that precedes its last ones': program('plain', [
    step('send-delayed', { device: 'server', variant: 'library', number: 0, messages: [{ key: 'ann', delayMs: 3000 }] }),
    step('send', message, 200),
    step('inbox', { ...inbox, last: 1 }, 500),
    step('use-inbox', { name: 'inbox1', variant: 'markAllRead' }, 500),
    step('use-inbox', { name: 'inbox1', variant: 'unread' }, 3000),
  ]),
  'the model wants an inbox to end before its delayed notification is due': program('plain', [
    step('send-delayed', { device: 'server', variant: 'library', number: 0, messages: [{ key: 'ann', delayMs: 3_600_000 }] }),
    step('inbox', inbox, 500),
    step('terminate', {}, 500),
  ]),
  'a tab whose token has another filter and the same iat fails for good': JSON.parse(
    `{"seed":11303038,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"inbox","afterMs":3080,"args":{"tenant":"acme","device":"tabCy1","filter":"key != \u0027bob\u0027","name":"inbox1","way":"loop"}},{"kind":"inbox","afterMs":2,"args":{"tenant":"acme","device":"tabCy2","filter":"key = \u0027o\u0027\u0027neil\u0027","last":1000,"name":"inbox2","way":"loop"}},{"kind":"change-rights","afterMs":0,"args":{"tenant":"acme","number":5,"choice":"own"}}]}`,
  ),
};
