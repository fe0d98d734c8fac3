import { Tabs } from '@base-ui/react/tabs';
import type { TopicRights, TopicStats } from '../../src/answers.ts';
import { useDeadLetters } from '../api/dead-letters.ts';
import { useExplanation, useTopicRights, useTopicStats } from '../api/queries.ts';
import { adminPath, CallFailed, partsOf } from '../api/rest.ts';
import { bytes, count, duration, plural, rate } from '../ui/format.ts';
import { HistoryCharts } from '../ui/history-charts.tsx';
import { Badge, ChangesOnly, Failure, Reasons, Stat } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { linkTo, linkToTopic, useRoute } from '../ui/route.ts';
import { DeleteTopic } from './discard.tsx';
import { MessagesTab } from './messages.tsx';
import { DeadLetters } from './move-back.tsx';
import { Partitions } from './partitions.tsx';
import { Grants } from './permissions.tsx';
import { PolicyTable } from './policies.tsx';
import { PresenceTab } from './presence.tsx';
import { PublishDialog } from './publish.tsx';
import { Replication } from './replication.tsx';
import { SchemasTab } from './schemas.tsx';
import { Segments, useIsScalable } from './segments.tsx';
import { StorageTab } from './storage.tsx';
import { SubscriptionsTab } from './subscriptions.tsx';
import { Tiers } from './tiers.tsx';

const tabs: readonly { name: string; title: string; needs?: keyof TopicRights }[] = [
  { name: 'subscriptions', title: 'Subscriptions' },
  { name: 'messages', title: 'Messages', needs: 'mayConsume' },
  { name: 'schemas', title: 'Schemas' },
  { name: 'storage', title: 'Storage' },
  { name: 'presence', title: 'Presence', needs: 'isAdmin' },
  { name: 'permissions', title: 'Permissions', needs: 'isAdmin' },
  { name: 'policies', title: 'Policies', needs: 'isAdmin' },
];

export function TopicPage({ topic, tab }: { topic: string; tab: string }) {
  const { data: rights, error } = useTopicRights(topic);
  if (rights === undefined) return <Failure error={error} />;
  if (rights.mayProduce || rights.mayConsume) return <TopicView topic={topic} tab={tab} rights={rights} />;
  return (
    <>
      <h1>{partsOf(topic).name}</h1>
      <Failure error={new Error(`Your role may neither produce nor consume on ${topic}`)} />
    </>
  );
}

function TopicView({ topic, tab, rights }: { topic: string; tab: string; rights: TopicRights }) {
  const { data, error } = useTopicStats(topic);
  const isMissing = error instanceof CallFailed && error.status === 404;
  const stats = isMissing ? undefined : data;
  const { query } = useRoute();
  const allowed = tabs.filter(({ needs }) => needs === undefined || rights[needs]);
  const shownTab = allowed.some(({ name }) => name === tab) ? tab : 'subscriptions';
  const { domain, namespace } = partsOf(topic);
  const partitionNames = Object.keys(stats?.partitions ?? {});
  const isScalable = useIsScalable(topic, partitionNames.length > 0);
  return (
    <>
      <nav aria-label="Breadcrumb" className="crumbs">
        <a href={linkTo(['topics'])}>Topics</a> /{' '}
        <a href={linkTo(['topics'], { tenant: namespace.split('/')[0] ?? '', filter: `${namespace}/` })}>{namespace}</a>
      </nav>
      <Title
        topic={topic}
        rights={isMissing || (data ?? error) === null ? undefined : rights}
        partitionsCount={partitionNames.length}
        isScalable={isScalable}
      />
      {stats !== undefined && <Publishing topic={topic} />}
      {isMissing && rights.isAdmin ? <Unstored topic={topic} tab={tab} error={error} /> : <Failure error={error} />}
      {stats !== undefined && (
        <>
          <DeadLetters topic={topic} />
          <Tabs.Root
            className="topic-tabs"
            data-tab={shownTab}
            value={shownTab}
            onValueChange={(value) => location.replace(linkToTopic(topic, String(value), Object.fromEntries(query)))}
          >
            <Tabs.List className="tabs">
              {allowed.map(({ name: value, title }) => (
                <Tabs.Tab key={value} value={value}>
                  {title}
                </Tabs.Tab>
              ))}
            </Tabs.List>
            <Tabs.Panel value="subscriptions">
              <ChangesOnly when={rights.mayConsume}>
                <SubscriptionsTab topic={topic} stats={stats} />
              </ChangesOnly>
            </Tabs.Panel>
            <Tabs.Panel value="messages">
              <MessagesTab topic={topic} subscriptions={Object.keys(stats.subscriptions)} />
            </Tabs.Panel>
            <Tabs.Panel value="schemas">
              <SchemasTab topic={topic} />
            </Tabs.Panel>
            <Tabs.Panel value="storage">
              {domain === 'persistent' && <Tiers topic={topic} />}
              {stats.partitions === undefined ? <StorageTab topic={topic} /> : <Partitions byName={stats.partitions} />}
            </Tabs.Panel>
            <Tabs.Panel value="presence">
              <PresenceTab topic={topic} />
            </Tabs.Panel>
            <Tabs.Panel value="permissions">
              <Grants namespace={namespace} topic={topic} />
            </Tabs.Panel>
            <Tabs.Panel value="policies">
              <PolicyTable
                path={adminPath(topic)}
                readPath={adminPath(domain === 'persistent' ? topic : (partitionNames[0] ?? topic))}
                level="topic"
              />
            </Tabs.Panel>
            <div className="topic-figures">
              <TopicNumbers topic={topic} stats={stats} />
              {isScalable && <Segments topic={topic} byName={stats.partitions ?? {}} />}
              <Replication topic={topic} stats={stats} />
            </div>
          </Tabs.Root>
        </>
      )}
    </>
  );
}

/** A room needs no stored topic. */
function Unstored({ topic, tab, error }: { topic: string; tab: string; error: Error }) {
  if (tab === 'presence')
    return (
      <>
        <p className="muted">No topic of this name is stored. Presence needs none.</p>
        <PresenceTab topic={topic} />
      </>
    );
  return (
    <>
      <Failure error={error} />
      <a href={linkToTopic(topic, 'presence')}>Show the users who are present</a>
    </>
  );
}

interface TitleProps {
  topic: string;
  /** Undefined for a topic that does not exist, which a publish would create. */
  rights: TopicRights | undefined;
  partitionsCount: number;
  isScalable: boolean | undefined;
}

function Title({ topic, rights, partitionsCount, isScalable }: TitleProps) {
  const { domain, name } = partsOf(topic);
  const [, whole] = /^(.+)-partition-\d+$/s.exec(topic) ?? [];
  const mayDelete = useMayChange() && rights?.isAdmin && whole === undefined;
  return (
    <div className="title">
      <h1>{name}</h1>
      {domain === 'non-persistent' && <Badge>non-persistent</Badge>}
      {isScalable && <Badge>scalable</Badge>}
      {partitionsCount > 0 && <Badge>{plural(partitionsCount, isScalable ? 'segment' : 'partition')}</Badge>}
      {whole !== undefined && <a href={linkToTopic(whole)}>One partition of {partsOf(whole).name}</a>}
      <div className="end">
        {rights?.mayProduce && <PublishDialog topic={topic} />}
        {mayDelete && <DeleteTopic topic={topic} />}
      </div>
    </div>
  );
}

function TopicNumbers({ topic, stats }: { topic: string; stats: TopicStats }) {
  const backlog = Object.values(stats.subscriptions).reduce((sum, { backlogMessages }) => sum + backlogMessages, 0);
  const { oldestBacklogMessageAgeSeconds: ageS } = stats;
  return (
    <>
      <dl className="stats">
        <Stat label="Messages in" value={rate(stats.msgRateIn)} unit="/s" />
        <Stat label="Messages out" value={rate(stats.msgRateOut)} unit="/s" />
        <Stat label="Backlog" value={count(backlog)} unit="messages" />
        <Stat label="Backlog age" value={ageS < 0 ? 'none' : duration(ageS * 1000)} />
        <Stat label="Stored" value={bytes(stats.storageSize)} />
        <Stat label="Producers" value={count(stats.publishers.length)} />
      </dl>
      <HistoryCharts topic={topic} heightPx={120} />
    </>
  );
}

/** Whether producers get through, and who serves the topic. */
function Publishing({ topic }: { topic: string }) {
  const { data } = useExplanation(topic);
  const hasLetters = Boolean(useDeadLetters(topic)?.pending);
  // A dead-letter topic needs no producer.
  const reasons = (data?.reasons ?? data?.publishing)?.filter(({ code }) => !(hasLetters && code === 'no-producers'));
  return (
    <div className="publishing">
      {reasons !== undefined && <Reasons reasons={reasons} />}
      {data !== undefined && <span className="muted">Served by {data.broker}.</span>}
    </div>
  );
}
