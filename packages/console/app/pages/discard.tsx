import type { ReactElement, ReactNode } from 'react';
import type { Reason, TopicExplanation, TopicStats } from '../../src/answers.ts';
import type { Attempt } from '../../src/attempt.ts';
import { subscriptionsOverQuota } from '../../src/over-quota.ts';
import { deleteTopic, deletionQuery, exists, incarnationAt, orUnknown, topicContents, unconsumedOf } from '../api/contents.ts';
import { backlogIn, mergeExplanations, statsOf } from '../api/partitions.ts';
import { adminPath, call, partsOf } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { bytes, plural } from '../ui/format.ts';
import { sentence } from '../ui/parts.tsx';
import { linkTo } from '../ui/route.ts';

/* The dialogs that discard messages. Each shows their number first, and applies only to the topic or subscription that it has counted. */

interface SubscriptionProps {
  topic: string;
  name: string;
  /** Says why, where a problem offers the dialog. */
  description?: ReactNode;
}

const uncounted = <p className="note">Its messages cannot be counted now.</p>;

export function confirmGrowth(attempt: Attempt, shownCount: number | undefined, count: number | undefined, fate: string = 'discarded'): void {
  if (shownCount !== undefined && count !== undefined && count > shownCount)
    attempt.confirm(`There are more messages now than this dialog shows, and they are ${fate} too.`);
}

async function publishingOf(topic: string): Promise<Reason[]> {
  const explanation = await orUnknown(call<TopicExplanation>(adminPath(topic, 'explain')));
  return (explanation && mergeExplanations(explanation).publishing) ?? [];
}

/** With `liftsQuota`, the dialog proposes to clear every backlog that stops the producers. */
export function ClearBacklog({ topic, name, description, liftsQuota = false }: SubscriptionProps & { liftsQuota?: boolean }): ReactElement {
  const read = async () => {
    const [stats, publishing] = await Promise.all([statsOf(topic, '?getEarliestTimeInBacklog=true'), publishingOf(topic)]);
    return { stats, others: subscriptionsOverQuota(stats, publishing, Date.now()).filter((other) => other !== name) };
  };
  const show = ({ stats, others }: { stats: TopicStats; others: string[] }) => (
    <>
      <p>{plural(backlogIn(stats, name), 'message')} will be marked as acknowledged. Replay can redeliver those that are still stored.</p>
      {others.length > 0 && <p className="note">Other backlogs exceed the quota too, and each of them keeps the producers blocked.</p>}
      {others.map((other) => (
        <label key={other} className="check">
          <input type="checkbox" name="others" value={other} defaultChecked={liftsQuota} /> Also clear {plural(backlogIn(stats, other), 'message')} of{' '}
          {other}
        </label>
      ))}
    </>
  );
  return (
    <FormDialog
      opener="Clear backlog"
      title={`Clear the backlog of ${name}?`}
      description={description}
      removes={{ read, show }}
      submit="Clear backlog"
      isDangerous
      act={async (fields, attempt, { stats }) => {
        const names = [name, ...fields.getAll('others').map(String)];
        const sum = (of: TopicStats): number => names.reduce((total, one) => total + backlogIn(of, one), 0);
        confirmGrowth(attempt, sum(stats), sum(await statsOf(topic)));
        for (const one of names) await attempt.send(adminPath(topic, 'subscription', one, 'skip_all'), 'POST');
        const left = sum(await statsOf(topic));
        const quota = await lastingQuota(topic);
        const notes = [left > 0 && `The backlog is now ${plural(left, 'message')}.`, quota && `Producers are still blocked. ${sentence(quota.text)}`];
        return [`Cleared the backlog of ${names.join(', ')}.`, ...notes.filter(Boolean)].join(' ');
      }}
    />
  );
}

/** A topic checks an exceeded quota ten times a second. */
async function lastingQuota(topic: string): Promise<Reason | undefined> {
  const find = async () => (await publishingOf(topic)).find(({ code }) => code === 'backlog-quota');
  if ((await find()) === undefined) return undefined;
  await new Promise((resolve) => setTimeout(resolve, 500));
  return find();
}

export function DeleteSubscription({ topic, name, description, opener = 'Delete' }: SubscriptionProps & { opener?: string }): ReactElement {
  const backlog = () => orUnknown(statsOf(topic).then((stats) => backlogIn(stats, name)));
  return (
    <FormDialog
      opener={opener}
      title={`Delete the subscription ${name}?`}
      description={description}
      removes={{
        read: async () => ({ incarnation: await incarnationAt(topic, 'subscription', name), count: await backlog() }),
        show: ({ count }) =>
          count === undefined ? uncounted : <p>Its position in the topic is lost, and with it a backlog of {plural(count, 'message')}.</p>,
      }}
      submit="Delete permanently"
      isDangerous
      act={async (fields, attempt, { incarnation, count }) => {
        confirmGrowth(attempt, count, await backlog());
        await attempt.send(`${adminPath(topic, 'subscription', name)}?${deletionQuery(fields.has('force'), incarnation)}`, 'DELETE');
        const isBack = (await call<string[]>(adminPath(topic, 'subscriptions'))).includes(name);
        return isBack ? `${name} was deleted, and a client has created it again.` : `${name} is deleted.`;
      }}
    >
      <label className="check">
        <input type="checkbox" name="force" /> Force, even with connected consumers
      </label>
    </FormDialog>
  );
}

export function Unconsumed({ count }: { count: number | undefined }): ReactElement {
  return count === undefined ? uncounted : <p>It has {plural(count, 'unconsumed message')}.</p>;
}

export function DeleteTopic({ topic }: { topic: string }): ReactElement {
  return (
    <FormDialog
      opener="Delete"
      title={`Delete ${partsOf(topic).name}?`}
      description={<p>All its messages, subscriptions, policies, grants and schemas are deleted. This cannot be undone.</p>}
      removes={{
        read: () => topicContents(topic),
        show: ({ count, stats }) => (
          <div>
            <Unconsumed count={count} />
            {stats !== undefined && (
              <p>
                It stores {bytes(stats.storageSize)}
                {stats.partitions !== undefined && ` in ${plural(Object.keys(stats.partitions).length, 'partition')}`}, and has{' '}
                {plural(Object.keys(stats.subscriptions).length, 'subscription')}.
              </p>
            )}
          </div>
        ),
      }}
      submit="Delete permanently"
      isDangerous
      act={async (fields, attempt, shown) => {
        confirmGrowth(attempt, shown.count, await unconsumedOf(topic));
        await deleteTopic(shown, fields.has('force'), attempt);
        if (await exists(topic)) return `${topic} was deleted, and a client has created it again.`;
        location.hash = linkTo(['topics']);
        return `${topic} is deleted.`;
      }}
    >
      <label className="check">
        <input type="checkbox" name="force" /> Force, even with connected clients
      </label>
    </FormDialog>
  );
}
