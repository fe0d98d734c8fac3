import type { Client, ClientError } from '@daybook/client';
import { type Check, defineCheck } from '../../checks.ts';
import { Accounts } from '../../model/reading/accounts.ts';
import { aftermathMs, Sessions } from '../../model/reading/sessions.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

const namesMistakes = defineCheck('reading-bad-argument', 'client.md', 'invalid argument, option name or option value');
const guardsTopics = defineCheck('reading-forbidden', 'browser.md', 'A handle that the token does not allow fails with 403.');
const canBeCancelled = defineCheck('reading-cancelled', 'client.md', 'Every call accepts a `signal` and a `timeoutMs`');

interface Refusal {
  readonly check: Check;
  /** Matches the error's code or name, and its status. */
  readonly error: RegExp;
  /** `other` is a topic of the other tenant. */
  call(client: Client, topic: string, other: string): Promise<unknown>;
}

const mistake = (call: Refusal['call']): Refusal => ({ check: namesMistakes, error: /^BAD_ARGUMENT|^REFUSED 400/, call });
const foreign = (call: Refusal['call']): Refusal => ({ check: guardsTopics, error: /^REFUSED 40[13]/, call });
const awkward = (call: Refusal['call']): Refusal => ({ check: namesMistakes, error: /^BAD_ARGUMENT|^REFUSED 4|^no error/, call });
const cancelled = (call: Refusal['call']): Refusal => ({ check: canBeCancelled, error: /^AbortError/, call });
const signal = AbortSignal.abort();

/** Texts that a user's input or a `slice()` can leave, in each place that takes a text. They work, or are refused. */
const awkwardTexts = Object.entries({ 'half an emoji': '\ud83d', 'a NUL': '\0', 'signs of a URL': '%&+#?', 'a line break': '\n' }).flatMap(
  ([name, text]): [string, Refusal][] => {
    const filter = `key STARTS WITH '${text}'`;
    return [
      [`${name} in a reader's filter`, awkward(async (client, topic) => (await client.reader(topic, { filter })).close())],
      [`${name} in a page's filter`, awkward((client, topic) => client.history(topic, { filter }))],
      [`${name} in a state`, awkward(async (client, topic) => (await client.presence(`${topic}-room`, { state: text })).close())],
    ];
  },
);

const refusals: Record<string, Refusal> = {
  ...Object.fromEntries(awkwardTexts),
  'last: 0': mistake((client, topic) => client.reader(topic, { last: 0 })),
  'last: 1001': mistake((client, topic) => client.reader(topic, { last: 1001 })),
  'two starts': mistake((client, topic) => client.reader(topic, { last: 1, startAfter: 'earliest' })),
  'an invalid date': mistake((client, topic) => client.reader(topic, { startTime: new Date(Number.NaN) })),
  'a malformed id': mistake((client, topic) => client.reader(topic, { startAfter: 'no id' })),
  'an empty id': mistake((client, topic) => client.reader(topic, { startAfter: '' })),
  'a malformed filter': mistake((client, topic) => client.reader(topic, { filter: 'key = ann' })),
  'a filter of 21 levels': mistake((client, topic) => client.history(topic, { filter: `${'('.repeat(21)}key = 'a'${')'.repeat(21)}` })),
  'count: 1001': mistake((client, topic) => client.history(topic, { count: 1001 })),
  'a malformed before': mistake((client, topic) => client.history(topic, { before: 'no id' })),
  'a state of 1,025 bytes': mistake((client, topic) => client.presence(topic, { state: 'ü'.repeat(512) })),
  "another tenant's reader": foreign((client, _, other) => client.reader(other, { startAfter: 'earliest' })),
  "another tenant's history": foreign((client, _, other) => client.history(other)),
  "another tenant's inbox": foreign((client, _, other) => client.inbox(other)),
  "another tenant's presence": foreign((client, _, other) => client.presence(other)),
  "another tenant's table view": foreign((client, _, other) => client.tableView(other).ready()),
  'a cancelled page': cancelled((client, topic) => client.history(topic, { signal })),
  'a cancelled receive': cancelled(async (client, topic) => {
    const reader = client.reader(topic, { startAfter: 'earliest' });
    await reader.receive({ signal }).finally(() => reader.close());
  }),
};

/** The call fails, and leaves the client's other handles alone. */
export const misuse: StepKind<{ readonly tenant: Tenant; readonly device: string; readonly what: string }> = {
  name: 'read-wrongly',
  role: 'feature',
  weight: 0.5,
  needs: ['read'],
  draw: ({ tenant, pick }) => ({ tenant, device: pick(['web1', 'tabAnn1', 'tabCy1']), what: pick(Object.keys(refusals)) }),
  async run(world: World, args) {
    const { check, error, call } = refusals[args.what] as Refusal;
    const session = world.part(Sessions).of(args);
    const topics = world.part(Topics);
    const begunMs = world.nowMs;
    const topic = topics.of(args.tenant);
    const other = topics.of(args.tenant === 'acme' ? 'beta' : 'acme');
    // This server grants whatever a page asks for, although its issuer has no say in the other tenant.
    const token = async (): Promise<string> => (await world.part(Accounts).issue(args.tenant, 'cy', [other.name], 900)).text;
    const client = check === guardsTopics && session.user === 'cy' ? session.device.client({ token }) : session.client;
    const outcome = (async () => call(client, topic.name, other.name))().then(
      () => 'no error',
      ({ code, name, status, message }: ClientError) => `${typeof code === 'string' ? code : name} ${status}: ${message}`,
    );
    const text = (await world.whileAlive(session.device, outcome)) ?? 'no end';
    if (client !== session.client) await world.whileAlive(session.device, client.close());
    const isDisturbed = session.isOver || session.mayBeRefused(begunMs) || !world.isCalm(begunMs - aftermathMs);
    world.check(check, error.test(text) || (isDisturbed && text !== 'no error'), () => `${args.what} on ${args.device} gave: ${text}`);
  },
  print: ({ device, what }) => `// ${device} tries ${what}.`,
};
