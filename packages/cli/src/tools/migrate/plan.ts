import { brokerSettingNames } from '@daybook/broker/policies';
import { forEachOf } from '@daybook/runtime';
import { printable } from '@daybook/runtime/text';
import { bytesText } from '../../terminal/output.ts';
import { carriedSettings, isOff, storageSettings } from './broker-defaults.ts';
import type { LogCopy } from './log-copy.ts';
import type { Redirect } from './redirect.ts';
import { requestsAtOnceMax, Selection } from './selection.ts';
import { pathOf, type Sides } from './sides.ts';
import { statsOf, subscriptionsIn } from './source-log.ts';
import type { Survey } from './survey.ts';

export interface PlanParts {
  readonly sides: Sides;
  readonly survey: Survey;
  readonly selection: Selection;
  /** The options that come from an earlier run. */
  readonly resumed: string;
  readonly copies: readonly LogCopy[];
  readonly redirect: Redirect;
  /** Undefined if the source redirects its clients. */
  readonly whyManual: string | undefined;
}

export const counted = (count: number, one: string, many = `${one}s`): string => `${count.toLocaleString('en-US')} ${count === 1 ? one : many}`;

export const countedLogs = (count: number): string => counted(count, 'topic or partition', 'topics and partitions');

const extensionSettings: readonly string[] = ['brokerInterceptors', 'entryFilterNames', 'messagingProtocols', 'brokerEntryPayloadProcessors'];

/** The defaults of policies that no namespace can take over. */
function brokerDifferences({ source, target }: Sides): string[] {
  return brokerSettingNames.flatMap((name) => {
    const [wanted, present] = [source.config[name], target.config[name]].map((value) => (value === undefined ? undefined : String(value)));
    if (!wanted || present === undefined || storageSettings.test(name) || carriedSettings.has(name)) return [];
    return wanted === present || (isOff(wanted) && isOff(present)) ? [] : [`${name} is ${wanted} on Pulsar, and ${present} on Daybook`];
  });
}

async function extensionsOf({ source }: Sides, namespaces: readonly string[]): Promise<string[]> {
  const lines = extensionSettings.flatMap((name) =>
    isOff(String(source.config[name] ?? '')) ? [] : [`${name} ${source.config[name]}: Daybook has no broker plugins`],
  );
  // A separate functions worker can answer behind a proxy, whatever the broker's settings say.
  for (const namespace of namespaces)
    for (const kind of ['function', 'source', 'sink']) {
      const names = await source.calls.json<unknown>('GET', `v3/${kind}s/${pathOf(namespace)}`).catch(() => []);
      if (Array.isArray(names)) lines.push(...names.map((name) => `${kind} ${namespace}/${name}: run it on Pulsar's local runner`));
    }
  return lines;
}

/** Everything else that the source has. */
async function unselectedOf({ sides: { source }, survey, selection }: PlanParts): Promise<string[]> {
  const lines: string[] = [];
  const selected = new Set(survey.namespaces);
  const everything = new Selection({ tenant: await source.calls.json<string[]>('GET', 'tenants') });
  for (const [tenant, namespaces] of await everything.namespacesIn(source.calls, { withOwn: true })) {
    if (namespaces.length === 0 && !survey.tenants.has(tenant)) lines.push(`tenant ${tenant}`);
    for (const namespace of namespaces) {
      if (!selected.has(namespace)) lines.push(`namespace ${namespace}`);
      else if (selection.namesTopics) {
        const { topics, strays } = await everything.topicsIn(source.calls, namespace);
        lines.push(...[...topics.keys(), ...strays.keys()].flatMap((topic) => (survey.topics.has(topic) ? [] : `topic ${topic}`)));
      }
    }
  }
  return lines;
}

/** Topics without partitions exist only while they have clients. */
async function nonPersistentOf({ source }: Sides, { namespaces, marked }: Survey): Promise<string[]> {
  const lines: string[] = [];
  for (const namespace of namespaces.filter((one) => !marked.has(one))) {
    const topics = await source.calls.json<string[]>('GET', `namespaces/${pathOf(namespace)}/topics?mode=NON_PERSISTENT`).catch(() => []);
    lines.push(...topics.map((topic) => `${topic}: it stores no messages or subscriptions, so its clients start afresh`));
  }
  return lines;
}

function cutOverLines({ redirect, whyManual, sides: { source } }: PlanParts, cppTopics: readonly string[]): string[] {
  if (whyManual !== undefined)
    return [
      `It is manual, because ${whyManual}.`,
      'Stop the clients or point them at Daybook, where they wait. --cut-over opens the topics when Pulsar has no producer or consumer left.',
      'Nothing changes on Pulsar.',
    ];
  const isLoopback = (url: string): boolean => /\/\/(127\.|localhost|\[::1])/.test(url);
  return [
    `Pulsar redirects its clients to ${redirect.serviceUrls.join(' and ')}.`,
    ...(redirect.serviceUrls.some(isLoopback) && !isLoopback(source.url)
      ? ['Clients on other machines cannot reach that address: give --service-url.']
      : []),
    ...(source.urls.brokerServiceUrlTls && !redirect.urls.brokerServiceUrlTls
      ? ['Clients that use TLS cannot follow: give a pulsar+ssl:// URL with --service-url.']
      : []),
    ...(source.config.authenticationEnabled === 'true' ? ['Clients keep their credentials, so Daybook must accept them.'] : []),
    ...(cppTopics.length > 0
      ? [
          `Producers based on the C++ client (also Python and Node.js) use ${cppTopics[0]}${cppTopics.length > 1 ? ` and ${cppTopics.length - 1} more` : ''}.`,
          'One that sends while Pulsar terminates its topic can hang for good. Pause them for the cut-over, or restart them after it.',
        ]
      : []),
    "The command stores Daybook's URLs on Pulsar, pauses the producers and marks the namespaces as migrated.",
    'Once Daybook has a topic, the command clears the backlogs of its connected consumers on Pulsar, and unloads it there.',
    `Within ${redirect.checkSeconds} s of the mark, Pulsar terminates the topics for good. Until then, --abort undoes everything.`,
  ];
}

const sameNameLines = (name: string): string[] => [
  `Both clusters are named ${name}. The way back after a cut-over is geo-replication, which needs different names.`,
  'To keep it open, start Daybook with its own name before you copy: --set clusterName=NAME',
];

/** Names from the source stay on their line, and cannot control the terminal. */
function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${printable(line)}`)];
}

export async function planText(parts: PlanParts): Promise<string> {
  const { sides, survey, copies } = parts;
  const { source, target } = sides;
  const { namespaces } = survey;
  const pending = copies.filter(({ isOpen }) => !isOpen);
  const leftOut = [...survey.leftOut, ...(await extensionsOf(sides, namespaces)), ...(await nonPersistentOf(sides, survey))];
  let subscriptionsCount = 0;
  const cppTopics: string[] = [];
  await forEachOf(pending, requestsAtOnceMax, async ({ topic, namespace, subscriptionsCount: knownCount }) => {
    // The copy reports a topic that fails.
    const stats = survey.marked.has(namespace) ? undefined : await statsOf(source.calls, topic).catch(() => undefined);
    subscriptionsCount += stats === undefined ? knownCount : subscriptionsIn(stats).length;
    if (stats?.publishers?.some(({ clientVersion }) => clientVersion?.startsWith('Pulsar-CPP'))) cppTopics.push(topic);
    if (stats?.ongoingTxnCount || stats?.committedTxnCount)
      leftOut.push(`${topic}: transactions in progress cannot move. Stop the clients that use transactions before the cut-over`);
  });
  const sum = (of: (copy: LogCopy) => number): number => pending.reduce((total, copy) => total + of(copy), 0);
  const entriesCount = sum(({ counts }) => counts.total);
  const bytes = sum(({ log }) => log?.bytes ?? 0);
  const settings = counted(survey.settingsCount, 'policy, grant or property', 'policies, grants and properties');
  const begun = new Set(pending.map(({ namespace }) => namespace).filter((namespace) => survey.marked.has(namespace)));
  const copied = [
    `${counted(survey.tenants.size, 'tenant')}, ${counted(namespaces.length, 'namespace')} and ${counted(survey.topics.size, 'topic')}`,
    `${settings}, ${counted(survey.schemasCount, 'new schema version')} and ${counted(subscriptionsCount, 'subscription')}`,
    begun.size > 0
      ? `The remaining entries: the cut-over of ${[...begun].join(', ')} has begun, and this run finishes it`
      : `${counted(entriesCount, 'entry', 'entries')} (${bytesText(bytes)}), which keep their message ids`,
    ...(pending.length < copies.length ? [`Already cut over: ${countedLogs(copies.length - pending.length)}`] : []),
    'Until the cut-over, the topics are closed to clients on Daybook, and Pulsar is only read.',
  ];
  return [
    printable(`Plan: from ${source.url} (cluster ${source.cluster}) to ${target.url} (cluster ${target.cluster})`),
    ...section('Options of an earlier run, which this run continues', parts.resumed === '' ? [] : [parts.resumed]),
    ...section('Before you start', source.cluster === target.cluster ? sameNameLines(target.cluster) : []),
    ...section('Copy', copied),
    ...section('Cannot be taken over', leftOut.length === 0 ? ['Nothing was found.'] : leftOut.sort()),
    ...section('Not selected, and left on Pulsar', await unselectedOf(parts).catch(({ message }: Error) => [`The list is unavailable: ${message}`])),
    ...section('Broker settings that differ and are not copied', brokerDifferences(sides)),
    ...section('Changes to what Daybook already has', survey.changed),
    ...section("Daybook keeps its own values (--overwrite takes Pulsar's)", survey.kept),
    ...section('Cut-over', cutOverLines(parts, cppTopics.sort())),
    ...section('Conflicts', survey.conflicts.sort()),
  ].join('\n');
}
