import type { Bookie, ClusterStats, NamespaceSums, Reason } from '../../src/answers.js';
import { useCluster } from '../api/queries.js';
import { Chart } from '../ui/chart.js';
import { bytes, count, duration, plural, rate } from '../ui/format.js';
import { useHistory } from '../ui/history.js';
import { Badge, type Column, Failure, Meter, Panel, Reasons, Stat, Table, type Tone } from '../ui/parts.js';
import { linkTo } from '../ui/route.js';

export function OverviewPage() {
  const { data, error } = useCluster();
  if (data === undefined) return <Failure error={error} />;
  const problems = problemsOf(data);
  const namespaces = sumsByNamespace(data);
  const total = (name: string) => namespaces.reduce((sum, { metrics }) => sum + (metrics[name] ?? 0), 0);
  return (
    <>
      <div className="title">
        <h1>Overview</h1>
        {problems.length === 0 && <p className="all-well">The cluster is healthy.</p>}
      </div>
      <Failure error={error} />
      {problems.length > 0 && (
        <div className="problems">
          <Reasons reasons={problems} />
        </div>
      )}
      <dl className="stats">
        <Stat label="Messages in" value={rate(total('brk_in_rate'))} unit="/s" />
        <Stat label="Messages out" value={rate(total('brk_out_rate'))} unit="/s" />
        <Stat label="Backlog" value={count(total('brk_msg_backlog'))} unit="entries" />
        <Stat label="Stored" value={bytes(total('brk_storage_size'))} />
        <Stat label="Active topics" value={count(total('brk_no_of_topics'))} />
        <Stat label="Producers" value={count(total('brk_no_of_producers'))} />
        <Stat label="Consumers" value={count(total('brk_no_of_consumers'))} />
      </dl>
      <Rates atMs={data.atMs} values={[total('brk_in_rate'), total('brk_out_rate')]} />
      <div className="columns">
        <Panel title="Brokers">
          <Table label="Brokers" columns={brokerColumns} rows={data.brokers} keyOf={({ brokerId }) => brokerId} empty="No broker is up." />
        </Panel>
        <Panel title="Bookies">
          <Table label="Bookies" columns={bookieColumns} rows={data.bookies} keyOf={({ bookieId }) => bookieId} empty="No bookie has joined yet." />
        </Panel>
      </div>
      <Panel title="Namespaces">
        <Table
          label="Namespaces"
          columns={namespaceColumns}
          rows={namespaces}
          keyOf={({ dimensions }) => dimensions.namespace}
          empty="No active topics. Publish a message to create one: daybook produce orders -m hello"
        />
      </Panel>
    </>
  );
}

function Rates({ atMs, values }: { atMs: number; values: number[] }) {
  const data = useHistory('cluster', atMs, values);
  const series = [
    { label: 'In', color: 'in' },
    { label: 'Out', color: 'out' },
  ];
  return <Chart title="Messages per second" series={series} data={data} heightPx={150} format={rate} />;
}

const fullShare = 0.9;

/** What somebody should know, with the way out. */
export function problemsOf({ brokers, bookies, ledgersMissingCopies }: ClusterStats): Reason[] {
  const silent = brokers.filter(({ namespaces }) => namespaces === undefined);
  const down = bookies.filter(({ state }) => state === 'down');
  const readOnly = bookies.filter(({ state }) => state === 'read-only');
  const full = bookies.filter((bookie) => bookie.state === 'writable' && usedShare(bookie) > fullShare);
  const heldUp = bookies.filter(({ heldUpBy }) => heldUpBy !== undefined);
  const names = (some: readonly { bookieId: string }[]) => some.map(({ bookieId }) => bookieId).join(', ');
  return [
    ...silent.map(({ brokerId }) => ({
      code: 'not responding',
      text: `broker ${brokerId} is not responding`,
      wayOut: 'check its log; other brokers take over its topics when it stops',
    })),
    ...(down.length === 0
      ? []
      : [
          {
            code: 'down',
            text: `${plural(down.length, 'bookie is', 'bookies are')} down: ${names(down)}`,
            wayOut: 'restart it, or let autorecovery re-replicate its ledgers',
          },
        ]),
    ...(readOnly.length === 0
      ? []
      : [
          {
            code: 'read-only',
            text: `${plural(readOnly.length, 'bookie accepts', 'bookies accept')} no new messages: ${names(readOnly)}`,
            wayOut: 'its disk is most likely full: consume messages, shorten the retention, or add a bookie',
          },
        ]),
    ...full.map((bookie) => ({
      code: 'full',
      text: `the disk of ${bookie.bookieId} is ${Math.round(usedShare(bookie) * 100)} % full`,
      wayOut: 'free disk space before the bookie becomes read-only',
    })),
    ...heldUp.map(({ bookieId, heldUpBy }) => ({ code: 'held-up', text: `bookie ${bookieId} cannot leave yet`, wayOut: String(heldUpBy) })),
    ...(ledgersMissingCopies === 0
      ? []
      : [
          {
            code: 'copies',
            text: `${plural(ledgersMissingCopies, 'ledger')} ${ledgersMissingCopies === 1 ? 'is' : 'are'} missing replicas`,
            wayOut: 'autorecovery restores them; this number falls as it progresses',
          },
        ]),
  ];
}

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
  { name: 'Topics', isNumber: true, cell: (broker) => count(ofBroker(broker, 'brk_no_of_topics')) },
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
      if (totalBytes === undefined) return <span className="muted">unknown</span>;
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
  { name: 'Topics', isNumber: true, cell: ({ metrics }) => count(metrics.brk_no_of_topics ?? 0) },
  { name: 'In /s', isNumber: true, cell: ({ metrics }) => rate(metrics.brk_in_rate ?? 0) },
  { name: 'Out /s', isNumber: true, cell: ({ metrics }) => rate(metrics.brk_out_rate ?? 0) },
  { name: 'Backlog', isNumber: true, cell: ({ metrics }) => count(metrics.brk_msg_backlog ?? 0) },
  { name: 'Stored', isNumber: true, isExtra: true, cell: ({ metrics }) => bytes(metrics.brk_storage_size ?? 0) },
  { name: 'Producers', isNumber: true, isExtra: true, cell: ({ metrics }) => count(metrics.brk_no_of_producers ?? 0) },
  { name: 'Consumers', isNumber: true, isExtra: true, cell: ({ metrics }) => count(metrics.brk_no_of_consumers ?? 0) },
];
