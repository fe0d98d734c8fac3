import type { ConsumerStats, CursorInfo, InternalStats, Reason, SubscriptionStats, TopicStats } from '../../src/answers.ts';
import { stretchesOf } from '../../src/positions.ts';
import { useDeadLetters } from '../api/dead-letters.ts';
import { useExplanation, useInternalStats, useTopicRights } from '../api/queries.ts';
import { adminPath, call } from '../api/rest.ts';
import { Field, FormDialog, requiredText } from '../ui/form-dialog.tsx';
import { count, plural, rate, time } from '../ui/format.ts';
import { Badge, type Column, Reasons, Table } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { linkToQueue, useRoute } from '../ui/route.ts';
import { ClearBacklog, DeleteSubscription } from './discard.tsx';
import { ReplayDialog } from './replay.tsx';

const openMax = 3;

export function SubscriptionsTab({ topic, stats }: { topic: string; stats: TopicStats }) {
  const { data: explanation } = useExplanation(topic);
  const { data: internal } = useInternalStats(topic, stats.partitions === undefined);
  const hasLetters = Boolean(useDeadLetters(topic)?.pending);
  const linked = useRoute().query.get('subscription');
  const subscriptions = Object.entries(stats.subscriptions).sort(([a], [b]) => Number(b === linked) - Number(a === linked) || a.localeCompare(b));
  return (
    <div className="subscriptions">
      <NewSubscription topic={topic} />
      {subscriptions.length === 0 && (
        <p className="empty">
          {hasLetters
            ? 'No subscriptions. Dead letters need none: they wait to be consumed or moved back.'
            : 'No subscriptions. Messages wait for the first one, unless a retention or a TTL limits them.'}
        </p>
      )}
      {subscriptions.map(([name, subscription]) => (
        <Subscription
          key={name}
          {...{ topic, name, subscription, internal }}
          isOpen={subscriptions.length <= openMax || name === linked}
          reasons={explanation?.subscriptions?.[name]?.reasons ?? []}
        />
      ))}
    </div>
  );
}

interface SubscriptionProps {
  topic: string;
  name: string;
  subscription: SubscriptionStats;
  internal: InternalStats | undefined;
  reasons: readonly Reason[];
  isOpen: boolean;
}

function Subscription({ topic, name, subscription, internal, reasons, isOpen }: SubscriptionProps) {
  const { type, msgBacklog, backlogMessages, unackedMessages, msgDelayed, msgRateOut, consumers, keySharedMode, isDurable, isReplicated } =
    subscription;
  const cursor = internal?.cursors[name];
  // The statistics count only the delayed messages that the subscription has read.
  const isAllRead = backlogMessages <= unackedMessages + msgDelayed;
  const delayed = isAllRead ? count(msgDelayed) : undefined;
  const needsHelp = msgBacklog > 0 && reasons.some(({ wayOut }) => wayOut !== undefined);
  return (
    <details className="panel" open={isOpen}>
      <summary>
        <span className="name">{name}</span>
        <span>
          <Badge>{type === 'None' ? 'no consumer' : type}</Badge> {keySharedMode === 'STICKY' && <Badge>sticky key ranges</Badge>}{' '}
          {!isDurable && <Badge>non-durable</Badge>} {isReplicated && <Badge tone="accent">replicated</Badge>}
        </span>
        <Figure value={count(backlogMessages)} label="backlog" isRaised={needsHelp} />
        <Figure value={count(unackedMessages)} label="unacknowledged" />
        {delayed === undefined ? <span /> : <Figure value={delayed} label="delayed" />}
        <Figure value={`${rate(msgRateOut)} /s`} label="out" />
      </summary>
      <div className="explained">
        <Reasons reasons={reasons} />
        <SubscriptionActs topic={topic} name={name} />
      </div>
      {internal !== undefined && cursor !== undefined && <Holes internal={internal} cursor={cursor} />}
      {consumers.length > 0 && (
        <Table
          label={`Consumers of ${name}`}
          columns={consumerColumns}
          rows={consumers}
          keyOf={({ consumerName, address }) => `${consumerName} ${address}`}
          empty=""
        />
      )}
    </details>
  );
}

function Figure({ value, label, isRaised = false }: { value: string; label: string; isRaised?: boolean }) {
  return (
    <span className={`figure ${isRaised ? 'raised' : ''}`}>
      {value} <small>{label}</small>
    </span>
  );
}

const stretchesMax = 400;

/** What is acknowledged beyond the first message that is not: holes are what somebody still owes. */
function Holes({ internal, cursor }: { internal: InternalStats; cursor: CursorInfo }) {
  const stretches = stretchesOf(internal, cursor);
  const holes = stretches.filter(({ isAcknowledged }) => !isAcknowledged);
  if (!stretches.some(({ isAcknowledged }) => isAcknowledged)) return null;
  const total = stretches.reduce((sum, { entriesCount }) => sum + entriesCount, 0);
  const owed = holes.reduce((sum, { entriesCount }) => sum + entriesCount, 0);
  let x = 0;
  return (
    <div className="holes">
      <svg viewBox={`0 0 ${total} 10`} preserveAspectRatio="none" role="img" aria-label={`${plural(holes.length, 'hole')}`}>
        {stretches.slice(0, stretchesMax).map(({ entriesCount, isAcknowledged, text }) => {
          const from = x;
          x += entriesCount;
          return (
            <rect key={text} x={from} width={entriesCount} height="10" className={isAcknowledged ? 'acknowledged' : 'hole'}>
              <title>{`${plural(entriesCount, 'entry', 'entries')} ${isAcknowledged ? 'acknowledged' : 'not acknowledged'}: ${text}`}</title>
            </rect>
          );
        })}
      </svg>
      <small>
        {cursor.markDeletePosition.endsWith(':-1') ? '' : `Everything up to ${cursor.markDeletePosition} is acknowledged. `}
        {plural(holes.length, 'hole')} with {plural(owed, 'entry', 'entries')} not acknowledged, among {plural(total - owed, 'entry', 'entries')} that
        are.
      </small>
    </div>
  );
}

const consumerColumns: readonly Column<ConsumerStats>[] = [
  { name: 'Consumer', cell: ({ consumerName }) => <span className="name">{consumerName === '' ? 'unnamed' : consumerName}</span> },
  { name: 'Address', isExtra: true, cell: ({ address }) => address.replace(/^\//, '') },
  { name: 'Since', isExtra: true, cell: ({ connectedSince }) => time(connectedSince) },
  { name: 'Out /s', isNumber: true, cell: ({ msgRateOut }) => rate(msgRateOut) },
  { name: 'Redelivered /s', isNumber: true, isExtra: true, cell: ({ msgRateRedeliver }) => rate(msgRateRedeliver) },
  {
    name: 'Unacknowledged',
    isNumber: true,
    cell: ({ unackedMessages, blockedConsumerOnUnackedMsgs: isBlocked }) => (
      <>
        {isBlocked && <Badge tone="warn">at its limit</Badge>} {count(unackedMessages)}
      </>
    ),
  },
  { name: 'Permits', isNumber: true, cell: ({ availablePermits }) => count(Math.max(0, availablePermits)) },
];

function SubscriptionActs({ topic, name }: { topic: string; name: string }) {
  const hasJobs = useTopicRights(topic).data?.mayConsume && topic.startsWith('persistent:');
  return (
    <div className="acts">
      {hasJobs && (
        <a className="button" href={linkToQueue(topic, name)}>
          Jobs
        </a>
      )}
      {useMayChange() && (
        <>
          <ReplayDialog topic={topic} subscriptions={[name]} />
          <ClearBacklog topic={topic} name={name} />
          <DeleteSubscription topic={topic} name={name} />
        </>
      )}
    </div>
  );
}

function NewSubscription({ topic }: { topic: string }) {
  if (!useMayChange()) return null;
  return (
    <FormDialog
      opener="New subscription"
      openerClass="new"
      title="New subscription"
      submit="Create"
      act={async (fields, attempt) => {
        const name = requiredText(fields, 'name');
        // The request would create a topic that has been deleted since the page was opened.
        await call(adminPath(topic, 'partitions'));
        await attempt.send(adminPath(topic, 'subscription', name), 'PUT', fields.get('from'));
        await attempt.readBack(
          () => call<string[]>(adminPath(topic, 'subscriptions')),
          (names) => names.includes(name),
        );
        return `Created ${name}.`;
      }}
    >
      <Field label="Name">
        <input name="name" required autoComplete="off" spellCheck={false} />
      </Field>
      <Field label="Initial position">
        <select name="from">
          <option value="earliest">the oldest stored message</option>
          <option value="latest">the next published message</option>
        </select>
      </Field>
    </FormDialog>
  );
}
