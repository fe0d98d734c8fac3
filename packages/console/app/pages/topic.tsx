import { Tabs } from '@base-ui/react/tabs';
import type { TopicStats } from '../../src/answers.js';
import { refresh, useExplanation, useTopicStats } from '../api/queries.js';
import { adminPath, call, partsOf } from '../api/rest.js';
import { Chart } from '../ui/chart.js';
import { FormDialog } from '../ui/form-dialog.js';
import { bytes, count, duration, plural, rate } from '../ui/format.js';
import { useHistory } from '../ui/history.js';
import { Badge, Failure, Reasons, Stat } from '../ui/parts.js';
import { useMayChange } from '../ui/rights.js';
import { linkTo, linkToTopic } from '../ui/route.js';
import { MessagesTab } from './messages.js';
import { Partitions } from './partitions.js';
import { PolicyTable } from './policies.js';
import { PublishDialog } from './publish.js';
import { SchemasTab } from './schemas.js';
import { StorageTab } from './storage.js';
import { SubscriptionsTab } from './subscriptions.js';
import { Tiers } from './tiers.js';

const tabs = [
  { name: 'subscriptions', title: 'Subscriptions' },
  { name: 'messages', title: 'Messages' },
  { name: 'schemas', title: 'Schemas' },
  { name: 'storage', title: 'Storage' },
  { name: 'policies', title: 'Policies' },
] as const;

export function TopicPage({ topic, tab }: { topic: string; tab: string }) {
  const { data: stats, error } = useTopicStats(topic);
  const { domain, namespace, name } = partsOf(topic);
  const partitionNames = Object.keys(stats?.partitions ?? {});
  return (
    <>
      <nav aria-label="Breadcrumb" className="crumbs">
        <a href={linkTo(['topics'])}>Topics</a> / <a href={linkTo(['topics'], { filter: `${namespace}/` })}>{namespace}</a>
      </nav>
      <div className="title">
        <h1>{name}</h1>
        {domain !== 'persistent' && <Badge>non-persistent</Badge>}
        {partitionNames.length > 0 && <Badge>{plural(partitionNames.length, 'partition')}</Badge>}
        <div className="end">
          <PublishDialog topic={topic} />
          <DeleteTopic topic={topic} />
        </div>
      </div>
      {stats !== undefined && <Publishing topic={topic} />}
      <Failure error={error} />
      {stats !== undefined && (
        <>
          <TopicNumbers topic={topic} stats={stats} />
          <Tabs.Root value={tab} onValueChange={(value) => location.replace(linkToTopic(topic, String(value)))}>
            <Tabs.List className="tabs">
              {tabs.map(({ name: value, title }) => (
                <Tabs.Tab key={value} value={value}>
                  {title}
                </Tabs.Tab>
              ))}
            </Tabs.List>
            <Tabs.Panel value="subscriptions">
              <SubscriptionsTab topic={topic} stats={stats} />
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
            <Tabs.Panel value="policies">
              <PolicyTable path={adminPath(topic)} readPath={adminPath(partitionNames[0] ?? topic)} level="topic" />
            </Tabs.Panel>
          </Tabs.Root>
        </>
      )}
    </>
  );
}

function TopicNumbers({ topic, stats }: { topic: string; stats: TopicStats }) {
  const backlog = Object.values(stats.subscriptions).reduce((sum, { msgBacklog, backlogMessages = msgBacklog }) => sum + backlogMessages, 0);
  const { oldestBacklogMessageAgeSeconds: ageS } = stats;
  const atMs = useTopicStats(topic).dataUpdatedAt;
  const data = useHistory(topic, atMs, [stats.msgRateIn, stats.msgRateOut]);
  const series = [
    { label: 'In', color: 'in' },
    { label: 'Out', color: 'out' },
  ];
  return (
    <div className="numbers">
      <dl className="stats">
        <Stat label="Messages in" value={rate(stats.msgRateIn)} unit="/s" />
        <Stat label="Messages out" value={rate(stats.msgRateOut)} unit="/s" />
        <Stat label="Backlog" value={count(backlog)} unit="messages" />
        <Stat label="Backlog age" value={ageS < 0 ? 'none' : duration(ageS * 1000)} />
        <Stat label="Stored" value={bytes(stats.storageSize)} />
        <Stat label="Producers" value={count(stats.publishers.length)} />
      </dl>
      <Chart title="Messages per second" series={series} data={data} heightPx={92} format={rate} />
    </div>
  );
}

/** Whether producers get through, and who serves the topic. */
function Publishing({ topic }: { topic: string }) {
  const { data } = useExplanation(topic);
  const reasons = data?.reasons ?? data?.publishing;
  return (
    <div className="publishing">
      {reasons !== undefined && <Reasons reasons={reasons} />}
      {data !== undefined && <span className="muted">Served by {data.broker}.</span>}
    </div>
  );
}

function DeleteTopic({ topic }: { topic: string }) {
  if (!useMayChange()) return null;
  return (
    <FormDialog
      opener="Delete"
      title={`Delete ${partsOf(topic).name}?`}
      description={<p>All its messages and subscriptions are deleted. This cannot be undone.</p>}
      submit="Delete permanently"
      isDangerous
      act={async (fields) => {
        const { partitions } = await call<{ partitions: number }>(adminPath(topic, 'partitions'));
        const path = partitions > 0 ? adminPath(topic, 'partitions') : adminPath(topic);
        await call(`${path}?force=${fields.has('force')}`, { method: 'DELETE' });
        location.hash = linkTo(['topics']);
        await refresh();
        return `${topic} is deleted.`;
      }}
    >
      <label className="check">
        <input type="checkbox" name="force" /> Force, even with connected clients
      </label>
    </FormDialog>
  );
}
