import { useLive } from '../api/live.ts';
import { call } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { count, duration, plural } from '../ui/format.ts';
import { Badge, type Column, Failure, FilterField, Panel, Table } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { useRoute } from '../ui/route.ts';
import { TopicLink } from '../ui/topic-link.tsx';

interface Transaction {
  id: string;
  role?: string;
  openedMs: number;
  timeoutMs: number;
  outcome?: 'committed' | 'aborted';
  participants: { topic: string; subscription?: string }[];
}

const root = '/admin/v3/transactions';
const participantsShownMax = 5;

export function TransactionsPage() {
  const { data, error } = useLive<{ atMs: number; total: number; transactions: Transaction[]; silent: number[] }>(`${root}/unfinished`);
  const filter = useRoute().query.get('filter')?.toLowerCase() ?? '';
  const mayChange = useMayChange();
  const rows = (data?.transactions ?? []).filter(({ id, role = '', participants }) =>
    [id, role, ...participants.map(({ topic }) => topic)].some((text) => text.toLowerCase().includes(filter)),
  );
  const ageMs = ({ openedMs }: Transaction) => Math.max(0, (data?.atMs ?? 0) - openedMs);
  const columns: Column<Transaction>[] = [
    {
      name: 'Transaction',
      cell: ({ id, outcome }) => (
        <>
          <span className="name">{id}</span> {outcome && <Badge>{outcome === 'committed' ? 'committing' : 'aborting'}</Badge>}
        </>
      ),
    },
    { name: 'Role', isExtra: true, cell: ({ role }) => role ?? '–' },
    { name: 'Age', isNumber: true, cell: (one) => duration(ageMs(one)) },
    { name: 'Times out in', isNumber: true, isExtra: true, cell: (one) => (one.outcome ? '–' : duration(Math.max(0, one.timeoutMs - ageMs(one)))) },
    { name: 'Topics', cell: (one) => <Participants {...one} /> },
    ...(mayChange ? [{ name: 'Action', isNumber: true, cell: (one: Transaction) => one.outcome === undefined && <Abort {...one} /> }] : []),
  ];
  return (
    <>
      <div className="title">
        <h1>Transactions</h1>
        <p className="muted" aria-live="polite">
          {data && `${rows.length < data.total ? `${count(rows.length)} of ` : ''}${plural(data.total, 'transaction')}`}
        </p>
        <FilterField label="Filter by ID, role or topic" />
      </div>
      <Failure error={error} />
      {data !== undefined && data.silent.length > 0 && (
        <Failure error={new Error(`coordinator ${data.silent.join(', ')} did not respond: its transactions are missing`)} />
      )}
      {data !== undefined && (
        <Panel title="Unfinished, oldest first">
          <Table
            label="Transactions"
            columns={columns}
            rows={rows}
            keyOf={({ id }) => id}
            empty={filter === '' ? 'No open transactions.' : 'No matching transactions.'}
          />
        </Panel>
      )}
    </>
  );
}

function Participants({ participants }: Transaction) {
  if (participants.length === 0) return <span className="muted">none yet</span>;
  return (
    <ul className="lines">
      {participants.slice(0, participantsShownMax).map(({ topic, subscription }) => (
        <li key={`${topic} ${subscription}`}>
          <TopicLink topic={topic} /> <small>{subscription === undefined ? 'publishes' : `acknowledges on ${subscription}`}</small>
        </li>
      ))}
      {participants.length > participantsShownMax && <li className="muted">and {count(participants.length - participantsShownMax)} more</li>}
    </ul>
  );
}

function Abort(transaction: Transaction) {
  const { id } = transaction;
  return (
    <FormDialog
      opener="Abort"
      title={`Abort transaction ${id}?`}
      description={
        <p>
          Its messages are discarded, the messages that it has acknowledged are redelivered, and its client's commit fails. Messages that wait behind
          it are then delivered. This cannot be undone.
        </p>
      }
      submit="Abort transaction"
      isDangerous
      act={async (_fields, attempt) => {
        await attempt.send(`${root}/abortTransaction/${id.replace(':', '/')}`, 'POST');
        const listed = () => call<{ transactions: Transaction[] }>(`${root}/unfinished`);
        await attempt.readBack(
          async () => (await listed()).transactions.find((one) => one.id === id),
          (one) => one === undefined || one.outcome === 'aborted',
        );
        return `Aborted transaction ${id}.`;
      }}
    >
      <Participants {...transaction} />
    </FormDialog>
  );
}
