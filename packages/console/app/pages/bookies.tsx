import type { Bookie } from '../../src/answers.ts';
import type { Attempt } from '../../src/attempt.ts';
import { brokerUrl } from '../api/broker-url.ts';
import { useLive } from '../api/live.ts';
import { call } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { bytes, count, duration, plural, time } from '../ui/format.ts';
import { Badge, type Column, Failure, Panel, Stat, sentence, Table, type Tone } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { Share } from '../ui/share.tsx';
import { Autoscaling, type Scaling } from './autoscaling.tsx';

interface BookieReport extends Bookie {
  zone?: string;
  ledgersCount?: number;
  dataBytes?: number;
  ledgersTotal?: number;
  decommissionRefusal?: string;
}

interface StorageReport {
  bookies: BookieReport[];
  ledgersMissingCopies: number;
  survey?: { atMs: number; ledgersCount: number; unmeasuredCount: number };
  surveyError?: string;
  isStandalone: boolean;
  obstacle?: string;
  scaling?: Scaling;
  rebalance?: { state: 'running' | 'done'; bytesPerSecond: number; ledgersMoved: number; bytesMoved: number; bytesLeft?: number };
}

const root = '/admin/v2/bookies';
const tones: Record<Bookie['state'], Tone> = { writable: 'good', 'read-only': 'warn', down: 'bad', leaving: 'accent', left: 'quiet' };
const isDeparting = ({ state }: Bookie) => state === 'leaving' || state === 'left';

export function BookiesPage() {
  const { data, error } = useLive<StorageReport>(`${root}/storage`);
  return (
    <>
      <div className="title">
        <h1>Storage</h1>
      </div>
      <Failure error={error} />
      {data !== undefined && <Storage report={data} />}
    </>
  );
}

function Storage({ report }: { report: StorageReport }) {
  const { bookies, ledgersMissingCopies, survey, surveyError, obstacle, isStandalone } = report;
  const departing = bookies.filter(isDeparting);
  const mayChange = useMayChange();
  const cancel: Column<BookieReport> = {
    name: 'Action',
    isNumber: true,
    cell: (bookie) => (
      <div className="acts">
        {bookie.state === 'left' && <Remove {...bookie} />}
        <CancelDecommission {...bookie} />
      </div>
    ),
  };
  return (
    <>
      {obstacle !== undefined && <p className={isStandalone ? 'muted' : 'note'}>{sentence(obstacle)}</p>}
      {surveyError !== undefined && <Failure error={new Error(`the ledgers could not be counted: ${surveyError}`)} />}
      <dl className="stats">
        <Stat label="Writable bookies" value={`${bookies.filter(({ state }) => state === 'writable').length} of ${bookies.length}`} />
        <Stat label="Data" value={survey ? bytes(bookies.reduce((sum, { dataBytes = 0 }) => sum + dataBytes, 0)) : '–'} />
        <Stat label="Ledgers" value={survey ? count(survey.ledgersCount) : '–'} />
        <Stat label="To repair or move" value={count(ledgersMissingCopies)} unit="ledgers" />
      </dl>
      <Bookies report={report} />
      {report.scaling !== undefined && <Autoscaling {...report.scaling} />}
      {departing.length > 0 && (
        <Panel title="Decommissions">
          <Table
            label="Decommissions"
            columns={mayChange ? [...drainColumns, cancel] : drainColumns}
            rows={departing}
            keyOf={({ bookieId }) => bookieId}
            empty=""
          />
        </Panel>
      )}
      {!isStandalone && (
        <div className="columns">
          <Panel title="Repair">
            <p className="explanation">
              {ledgersMissingCopies === 0
                ? 'No ledger is marked for repair.'
                : `${plural(ledgersMissingCopies, 'ledger waits', 'ledgers wait')} for replicas on other bookies. ${obstacle === undefined ? 'The number falls as autorecovery copies them, which needs a writable bookie that does not hold them yet.' : sentence(obstacle)}`}
            </p>
          </Panel>
          <Rebalance report={report} />
        </div>
      )}
    </>
  );
}

function Bookies({ report: { bookies, survey, obstacle } }: { report: StorageReport }) {
  const largest = Math.max(1, ...bookies.map(({ dataBytes = 0 }) => dataBytes));
  const mayDecommission = useMayChange() && obstacle === undefined;
  const refusals = mayDecommission ? bookies.flatMap(({ decommissionRefusal }) => decommissionRefusal ?? []) : [];
  const columns: Column<BookieReport>[] = [
    {
      name: 'Bookie',
      cell: ({ bookieId, state, zone }) => (
        <div className="badges">
          <span className="name lines">{bookieId}</span> <Badge tone={tones[state]}>{state}</Badge>
          {zone !== undefined && <Badge>{zone}</Badge>}
        </div>
      ),
    },
    {
      name: 'Data',
      cell: ({ dataBytes }) => (dataBytes === undefined ? '–' : <Share label="Data" text={bytes(dataBytes)} share={dataBytes / largest} />),
    },
    { name: 'Ledgers', isNumber: true, isExtra: true, cell: ({ ledgersCount }) => (ledgersCount === undefined ? '–' : count(ledgersCount)) },
    {
      name: 'Disk',
      isExtra: true,
      cell: ({ totalBytes: total = 0, freeBytes: free = 0 }) =>
        total === 0 ? '–' : <Share label="Disk" text={`${bytes(total - free)} of ${bytes(total)}`} share={1 - free / total} isLimit />,
    },
  ];
  if (mayDecommission) columns.push({ name: 'Action', isNumber: true, cell: (bookie) => !isDeparting(bookie) && <Decommission {...bookie} /> });
  return (
    <Panel title="Bookies">
      <Table label="Bookies" columns={columns} rows={bookies} keyOf={({ bookieId }) => bookieId} empty="No bookie has joined yet." />
      <p className="explanation">
        {survey === undefined ? 'Counting ledgers … ' : `Data includes replicas, and is estimated from the ledgers as of ${time(survey.atMs)}. `}
        {survey !== undefined && survey.unmeasuredCount > 0 && `It leaves out ${plural(survey.unmeasuredCount, 'open ledger')}. `}
        {refusals[0] !== undefined && sentence(refusals[0])}
      </p>
    </Panel>
  );
}

const drainColumns: readonly Column<BookieReport>[] = [
  { name: 'Bookie', cell: ({ bookieId }) => <span className="name lines">{bookieId}</span> },
  { name: 'Progress', cell: (bookie) => <Drain {...bookie} /> },
];

function Drain({ bookieId, state, ledgersTotal = 0, ledgersLeft = 0, remainingMs, heldUpBy }: BookieReport) {
  if (state === 'left')
    return (
      <p className="lines">
        It holds no ledgers and can be stopped. Then remove it here, or as a superuser with{' '}
        <code>{`daybook admin call DELETE bookies/members/${encodeURIComponent(bookieId)} --url ${brokerUrl('')}`}</code>
      </p>
    );
  const moved = ledgersTotal - ledgersLeft;
  return (
    <div className="lines">
      {ledgersTotal === 0 ? (
        'Waiting for autorecovery to list its ledgers.'
      ) : (
        <Share label="Moved" text={`${count(moved)} of ${plural(ledgersTotal, 'ledger')}`} share={moved / ledgersTotal} />
      )}
      <small>Keep it running{remainingMs === undefined ? '.' : `: about ${duration(remainingMs)} left.`}</small>
      {heldUpBy !== undefined && <p className="note">{sentence(heldUpBy)}</p>}
    </div>
  );
}

async function changeBookie(
  attempt: Attempt,
  method: 'PUT' | 'DELETE',
  path: string,
  bookieId: string,
  isRight: (bookie: Bookie | undefined) => boolean,
): Promise<void> {
  await attempt.send(`${root}/${path}/${encodeURIComponent(bookieId)}`, method);
  await attempt.readBack(async () => (await call<Bookie[]>(`${root}/members`)).find((one) => one.bookieId === bookieId), isRight);
}

async function rebalanceState(): Promise<string> {
  return (await call<{ state: string }>(`${root}/rebalance`)).state;
}

function Remove({ bookieId }: BookieReport) {
  return (
    <FormDialog
      opener="Remove"
      title={`Remove ${bookieId} from the cluster?`}
      description={<p>It holds no ledgers, and must be stopped. Its identity (its cookie) is deleted, and its disks are not touched.</p>}
      submit="Remove"
      isDangerous
      act={async (_fields, attempt) => {
        await changeBookie(attempt, 'DELETE', 'members', bookieId, (bookie) => bookie === undefined);
        return `Removed ${bookieId}.`;
      }}
    />
  );
}

function Decommission({ bookieId, state, ledgersCount, dataBytes = 0, decommissionRefusal }: BookieReport) {
  if (decommissionRefusal !== undefined)
    return (
      <span className="muted" title={decommissionRefusal}>
        cannot be spared
      </span>
    );
  return (
    <FormDialog
      opener="Decommission"
      title={`Decommission ${bookieId}?`}
      description={
        <>
          <p>
            It takes no new entries, and autorecovery copies its{' '}
            {ledgersCount === undefined ? 'ledgers' : `${plural(ledgersCount, 'ledger')} (about ${bytes(dataBytes)})`} to other bookies. You can
            cancel this at any time.
          </p>
          <p>
            {state === 'down'
              ? 'It is down, so the copies come from the other replicas. Keep its disks until it has left: they may hold the only copy of a ledger.'
              : 'Keep it running until this page says that it has left.'}
          </p>
        </>
      }
      submit="Decommission"
      isDangerous
      act={async (_fields, attempt) => {
        await changeBookie(attempt, 'PUT', 'decommission', bookieId, (bookie) => bookie !== undefined && isDeparting(bookie));
        return `Decommissioning ${bookieId}.`;
      }}
    />
  );
}

function CancelDecommission({ bookieId, state }: BookieReport) {
  return (
    <FormDialog
      opener={state === 'left' ? 'Use again' : 'Cancel'}
      title={`Keep ${bookieId} in the cluster?`}
      description={<p>It takes new entries again. Ledgers that have moved stay where they are.</p>}
      submit="Keep bookie"
      act={async (_fields, attempt) => {
        await changeBookie(attempt, 'DELETE', 'decommission', bookieId, (bookie) => bookie === undefined || !isDeparting(bookie));
        return `${bookieId} stays in the cluster.`;
      }}
    />
  );
}

function Rebalance({ report: { rebalance, obstacle, bookies } }: { report: StorageReport }) {
  const { state, ledgersMoved = 0, bytesMoved = 0, bytesLeft, bytesPerSecond = 1 } = rebalance ?? {};
  const hasTwo = bookies.filter((bookie) => bookie.state === 'writable').length > 1;
  const moved = `${plural(ledgersMoved, 'ledger')} (${bytes(bytesMoved)})`;
  const stop = (
    <FormDialog
      opener="Stop"
      title="Stop the rebalance?"
      description={<p>Ledgers that have moved stay where they are.</p>}
      submit="Stop rebalance"
      act={async (_fields, attempt) => {
        await attempt.send(`${root}/rebalance`, 'DELETE');
        await attempt.readBack(rebalanceState, (now) => now !== 'running');
        return 'Stopped the rebalance.';
      }}
    />
  );
  return (
    <Panel title="Rebalance" actions={useMayChange() && (state === 'running' ? stop : obstacle === undefined && hasTwo && <StartRebalance />)}>
      <div className="explanation lines">
        {state === undefined &&
          `New bookies get only new ledgers. A rebalance moves closed ledgers to them${hasTwo ? '.' : ', and needs two writable bookies.'}`}
        {state === 'done' && `The last rebalance moved ${moved}.`}
        {state === 'running' && bytesLeft === undefined && 'Waiting for autorecovery to list the ledgers.'}
        {state === 'running' && bytesLeft !== undefined && (
          <>
            <Share label="Moved" text={`Moved ${moved}`} share={bytesMoved / Math.max(1, bytesMoved + bytesLeft)} />
            About {bytes(bytesLeft)} and {duration((1000 * bytesLeft) / bytesPerSecond)} left.
          </>
        )}
      </div>
    </Panel>
  );
}

function StartRebalance() {
  return (
    <FormDialog
      opener="Rebalance"
      title="Rebalance the bookies?"
      description={
        <p>Closed ledgers move from the bookies with the most data to those with the least. Each is copied before it leaves its bookie.</p>
      }
      submit="Start"
      act={async (fields, attempt) => {
        await attempt.send(`${root}/rebalance?bytesPerSecond=${Number(fields.get('rate')) * 1_000_000}`, 'PUT');
        await attempt.readBack(rebalanceState, (state) => state !== 'none');
        return 'Started the rebalance.';
      }}
    >
      <Field label="Copy at most (MB per second)">
        <input name="rate" type="number" min="1" max="100000" required defaultValue="20" />
      </Field>
    </FormDialog>
  );
}
