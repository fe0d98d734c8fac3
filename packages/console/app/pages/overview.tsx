import type { Bookie, ClusterStats, NamespaceSums } from '../../src/answers.ts';
import { useHistory, useProblems } from '../api/diagnosis.ts';
import { useCluster } from '../api/queries.ts';
import { bytes, count, duration, plural, rate } from '../ui/format.ts';
import { HistoryCharts } from '../ui/history-charts.tsx';
import { Badge, type Column, Failure, Meter, Panel, Stat, Table, type Tone } from '../ui/parts.tsx';
import { useAccess } from '../ui/rights.ts';
import { linkTo } from '../ui/route.ts';
import { Problems, Verdict } from './problems.tsx';

export function OverviewPage() {
  const { isSuperuser } = useAccess();
  return (
    <>
      <div className="title">
        <h1>Overview</h1>
        <Verdict />
      </div>
      <Problems />
      {isSuperuser && <ClusterNumbers />}
    </>
  );
}

function ClusterNumbers() {
  const { data, error } = useCluster();
  const backlog = useHistory().data?.backlog.at(-1);
  const { error: shownError } = useProblems();
  const failure = <Failure error={error?.message === shownError?.message ? null : error} />;
  if (data === undefined) return failure;
  const namespaces = sumsByNamespace(data);
  const total = (name: string) => namespaces.reduce((sum, { metrics }) => sum + (metrics[name] ?? 0), 0);
  return (
    <>
      {failure}
      <dl className="stats">
        <Stat label="Messages in" value={rate(total('brk_in_rate'))} unit="/s" />
        <Stat label="Messages out" value={rate(total('brk_out_rate'))} unit="/s" />
        <Stat label="Backlog of all topics" value={backlog === undefined ? '–' : count(backlog)} unit="messages" />
        <Stat label="Stored" value={bytes(total('brk_storage_size'))} />
        <Stat label="Loaded topics" value={count(total('brk_no_of_topics'))} />
        <Stat label="Producers" value={count(total('brk_no_of_producers'))} />
        <Stat label="Consumers" value={count(total('brk_no_of_consumers'))} />
      </dl>
      <p className="muted">
        Except for the backlog of all topics, the figures and tables cover only loaded topics, and count each partition as a topic with its own
        producers and consumers. The Topics page includes unloaded topics, and counts a partitioned topic once.
      </p>
      <HistoryCharts heightPx={150} />
      <div className="columns">
        <Panel title="Brokers">
          <Table label="Brokers" columns={brokerColumns} rows={data.brokers} keyOf={({ brokerId }) => brokerId} empty="No broker is up." />
        </Panel>
        <Panel title="Bookies">
          <Table label="Bookies" columns={bookieColumns} rows={data.bookies} keyOf={({ bookieId }) => bookieId} empty="No bookie has joined yet." />
        </Panel>
      </div>
      <Panel title="Loaded topics by namespace">
        <Table
          label="Namespaces"
          columns={namespaceColumns}
          rows={namespaces}
          keyOf={({ dimensions }) => dimensions.namespace}
          empty="No loaded topics. Publish a message to create one: daybook produce orders -m hello"
        />
      </Panel>
    </>
  );
}

const fullShare = 0.9;

function usedShare({ totalBytes = 0, freeBytes = 0 }: Bookie): number {
  return totalBytes === 0 ? 0 : 1 - freeBytes / totalBytes;
}

function sumsByNamespace({ brokers }: ClusterStats): NamespaceSums[] {
  const sums = new Map<string, Record<string, number>>();
  for (const { dimensions, metrics } of brokers.flatMap(({ namespaces = [] }) => namespaces)) {
    const sum = sums.get(dimensions.namespace) ?? {};
    for (const [name, value] of Object.entries(metrics)) sum[name] = (sum[name] ?? 0) + value;
    sums.set(dimensions.namespace, sum);
  }
  return [...sums]
    .map(([namespace, metrics]) => ({ dimensions: { namespace }, metrics }))
    .sort((a, b) => (a.dimensions.namespace < b.dimensions.namespace ? -1 : 1));
}

type Broker = ClusterStats['brokers'][number];

function ofBroker({ namespaces = [] }: Broker, name: string): number {
  return namespaces.reduce((sum, { metrics }) => sum + (metrics[name] ?? 0), 0);
}

const brokerColumns: readonly Column<Broker>[] = [
  {
    name: 'Broker',
    cell: ({ brokerId, isLeader, namespaces }) => (
      <>
        <span className="name">{brokerId}</span> {isLeader && <Badge>leader</Badge>}{' '}
        {namespaces === undefined && <Badge tone="bad">not responding</Badge>}
      </>
    ),
  },
  { name: 'Loaded topics', isNumber: true, cell: (broker) => count(ofBroker(broker, 'brk_no_of_topics')) },
  { name: 'In /s', isNumber: true, cell: (broker) => rate(ofBroker(broker, 'brk_in_rate')) },
  { name: 'Out /s', isNumber: true, cell: (broker) => rate(ofBroker(broker, 'brk_out_rate')) },
];

const bookieTones: Readonly<Record<Bookie['state'], Tone>> = { writable: 'good', 'read-only': 'warn', down: 'bad', leaving: 'accent', left: 'quiet' };

const bookieColumns: readonly Column<Bookie>[] = [
  { name: 'Bookie', cell: ({ bookieId }) => <span className="name">{bookieId}</span> },
  { name: 'State', cell: (bookie) => <BookieState {...bookie} /> },
  {
    name: 'Disk',
    cell: (bookie) => {
      const { totalBytes, freeBytes = 0 } = bookie;
      if (!totalBytes) return <span className="muted">unknown</span>;
      const share = usedShare(bookie);
      return (
        <div className="disk">
          <span>{bytes(freeBytes)} free</span>
          <Meter label={`Disk of ${bookie.bookieId}`} share={share} tone={share > fullShare ? 'warn' : 'quiet'} />
        </div>
      );
    },
  },
];

function BookieState({ state, ledgersLeft, remainingMs }: Bookie) {
  return (
    <>
      <Badge tone={bookieTones[state]}>{state}</Badge>{' '}
      {ledgersLeft !== undefined && (
        <small className="muted">
          {plural(ledgersLeft, 'ledger')} left{remainingMs !== undefined && `, about ${duration(remainingMs)}`}
        </small>
      )}
    </>
  );
}

const namespaceColumns: readonly Column<NamespaceSums>[] = [
  {
    name: 'Namespace',
    cell: ({ dimensions: { namespace } }) => (
      <a className="name" href={linkTo(['topics'], { filter: `${namespace}/` })}>
        {namespace}
      </a>
    ),
  },
  { name: 'Loaded topics', isNumber: true, isExtra: true, cell: ({ metrics }) => count(metrics.brk_no_of_topics ?? 0) },
  { name: 'In /s', isNumber: true, cell: ({ metrics }) => rate(metrics.brk_in_rate ?? 0) },
  { name: 'Out /s', isNumber: true, cell: ({ metrics }) => rate(metrics.brk_out_rate ?? 0) },
  { name: 'Loaded backlog (entries)', isNumber: true, cell: ({ metrics }) => count(metrics.brk_msg_backlog ?? 0) },
  { name: 'Stored', isNumber: true, isExtra: true, cell: ({ metrics }) => bytes(metrics.brk_storage_size ?? 0) },
  { name: 'Producers', isNumber: true, isExtra: true, cell: ({ metrics }) => count(metrics.brk_no_of_producers ?? 0) },
  { name: 'Consumers', isNumber: true, isExtra: true, cell: ({ metrics }) => count(metrics.brk_no_of_consumers ?? 0) },
];
