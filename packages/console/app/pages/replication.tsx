import type { ReplicationStats, ReplicatorExplanation, TopicStats } from '../../src/answers.ts';
import { useExplanation } from '../api/queries.ts';
import { count, duration, rate } from '../ui/format.ts';
import { Badge, type Column, Panel, Reasons, Table, type Tone } from '../ui/parts.tsx';

interface Remote extends ReplicationStats {
  cluster: string;
  /** Undefined if the topic only receives from this cluster. */
  outbound: ReplicatorExplanation | undefined;
  /** For each partition, whether the remote's replicator is connected to it. */
  inbound: boolean[];
}

const tones: Readonly<Record<ReplicatorExplanation['state'], Tone>> = {
  paused: 'bad',
  disconnected: 'bad',
  waiting: 'warn',
  connecting: 'warn',
  replicating: 'good',
  'caught-up': 'good',
};

/** Both directions for each remote cluster. Only the sender knows a direction's lag. */
export function Replication({ topic, stats }: { topic: string; stats: TopicStats }) {
  const { data: explanation } = useExplanation(topic);
  const partitions = Object.values(stats.partitions ?? { stats });
  const remotes = Object.entries(stats.replication ?? {}).map(([cluster, both]) => ({
    ...both,
    cluster,
    outbound: explanation?.replication?.[cluster],
    inbound: partitions.map(({ replication }) => replication?.[cluster]?.inboundConnectedSince !== undefined),
  }));
  if (remotes.length === 0 || explanation === undefined) return null;
  return (
    <Panel title="Replication">
      <Table label="Replication" columns={columns} rows={remotes} keyOf={({ cluster }) => cluster} empty="" />
    </Panel>
  );
}

function Outbound({ outbound }: Remote) {
  if (outbound === undefined) return <Badge>off</Badge>;
  return (
    <>
      <Badge tone={tones[outbound.state]}>{outbound.state.replace('-', ' ')}</Badge>
      <Reasons reasons={outbound.reasons.filter(({ wayOut }) => wayOut !== undefined)} />
    </>
  );
}

function Inbound({ inbound }: Remote) {
  const connectedCount = inbound.filter(Boolean).length;
  if (connectedCount === inbound.length) return <Badge tone="good">connected</Badge>;
  return connectedCount === 0 ? <Badge>not connected</Badge> : <Badge tone="warn">{`${connectedCount} of ${inbound.length} partitions`}</Badge>;
}

const columns: readonly Column<Remote>[] = [
  { name: 'Cluster', cell: ({ cluster }) => <span className="name">{cluster}</span> },
  { name: 'Outbound', cell: (remote) => <Outbound {...remote} /> },
  { name: 'Entries waiting', isNumber: true, cell: ({ outbound }) => outbound && count(outbound.backlog) },
  { name: 'Lag', isNumber: true, cell: ({ outbound }) => outbound && duration(outbound.oldestAgeMs ?? 0) },
  { name: 'Out /s', isNumber: true, isExtra: true, cell: ({ msgRateOut }) => rate(msgRateOut) },
  { name: 'Inbound', cell: (remote) => <Inbound {...remote} /> },
  { name: 'In /s', isNumber: true, isExtra: true, cell: ({ msgRateIn }) => rate(msgRateIn) },
];
