import type { TopicStats } from '../../src/answers.ts';
import { bytes, count, rate } from '../ui/format.ts';
import { type Column, Panel, Table } from '../ui/parts.tsx';
import { linkToTopic } from '../ui/route.ts';

type Partition = TopicStats & { topic: string };

/** Each partition has its own ledgers, which its page shows. */
export function Partitions({ byName }: { byName: Record<string, TopicStats> }) {
  const partitions = Object.entries(byName).map(([name, stats]) => ({ ...stats, topic: name }));
  return (
    <Panel title="Partitions">
      <Table label="Partitions" columns={columns} rows={partitions} keyOf={({ topic: name }) => name} empty="No active partitions yet." />
    </Panel>
  );
}

const columns: readonly Column<Partition>[] = [
  {
    name: 'Partition',
    cell: ({ topic }) => (
      <a className="name" href={linkToTopic(topic, 'storage')}>
        {topic.replace(/.*\//, '')}
      </a>
    ),
  },
  { name: 'In /s', isNumber: true, cell: ({ msgRateIn }) => rate(msgRateIn) },
  { name: 'Out /s', isNumber: true, cell: ({ msgRateOut }) => rate(msgRateOut) },
  {
    name: 'Backlog',
    isNumber: true,
    cell: ({ subscriptions }) => count(Object.values(subscriptions).reduce((sum, { backlogMessages }) => sum + backlogMessages, 0)),
  },
  { name: 'Stored', isNumber: true, cell: ({ storageSize }) => bytes(storageSize) },
];
