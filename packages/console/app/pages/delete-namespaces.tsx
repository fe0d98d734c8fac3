import type { ReactElement } from 'react';
import type { Attempt } from '../../src/attempt.ts';
import { deleteTopic, type NamespaceContents, namespaceContents, type TopicContents } from '../api/contents.ts';
import { call, namespacePath, tenantPath } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { bytes, plural } from '../ui/format.ts';
import { linkTo } from '../ui/route.ts';
import { confirmGrowth } from './discard.tsx';

/* These dialogs delete the topics that they have shown, one by one. A forced deletion of the namespace would also take those created since. */

const namedMax = 10;

export function DeleteNamespace({ namespace }: { namespace: string }): ReactElement {
  return (
    <Deletion
      opener="Delete"
      name={namespace}
      description="Its topics, policies and grants are deleted."
      read={async () => [await namespaceContents(namespace)]}
    />
  );
}

export function DeleteTenant({ tenant }: { tenant: string }): ReactElement {
  const read = async (): Promise<NamespaceContents[]> => {
    const all: NamespaceContents[] = [];
    for (const namespace of await call<string[]>(namespacePath(tenant))) all.push(await namespaceContents(namespace));
    return all;
  };
  const finish = async (attempt: Attempt): Promise<void> => {
    await attempt.send(tenantPath(tenant), 'DELETE');
    location.hash = linkTo(['tenants']);
  };
  return (
    <Deletion
      opener="Delete tenant"
      name={tenant}
      description="Its namespaces, topics, policies, grants, quotas and token issuers are deleted."
      read={read}
      finish={finish}
    />
  );
}

interface DeletionProps {
  opener: string;
  name: string;
  description: string;
  read(): Promise<NamespaceContents[]>;
  /** Runs after the namespaces are deleted. */
  finish?(attempt: Attempt): Promise<void>;
}

function Deletion({ opener, name, description, read, finish }: DeletionProps): ReactElement {
  return (
    <FormDialog
      opener={opener}
      title={`Delete ${name}?`}
      description={<p>{description} This cannot be undone.</p>}
      removes={{ read, show: (all) => <Contents all={all} /> }}
      submit="Delete permanently"
      isDangerous
      act={async (fields, attempt, shown) => {
        if (String(fields.get('name')).trim() !== name) throw new Error(`Type ${name} to confirm.`);
        const isForced = fields.has('force');
        const now = await read();
        requireShown(shown, now);
        const used = isForced ? undefined : topicsOf(now).find(hasClients);
        if (used !== undefined) throw new Error(`Clients are connected to ${used.topic}, so nothing was deleted. Stop them, or choose Force.`);
        confirmGrowth(attempt, messagesIn(shown), messagesIn(now));
        for (const { namespace, incarnation, topics } of now) {
          for (const topic of topics) await deleteTopic(topic, isForced, attempt);
          await attempt.send(`${namespacePath(namespace)}?${new URLSearchParams({ incarnation })}`, 'DELETE');
        }
        await finish?.(attempt);
        return `${name} is deleted.`;
      }}
    >
      <Field label="Type its name to confirm">
        <input name="name" required autoComplete="off" spellCheck={false} />
      </Field>
      <label className="check">
        <input type="checkbox" name="force" /> Force, even with connected clients or replicated topics
      </label>
    </FormDialog>
  );
}

const topicsOf = (all: readonly NamespaceContents[]): TopicContents[] => all.flatMap(({ topics }) => topics);
const messagesIn = (all: readonly NamespaceContents[]): number => topicsOf(all).reduce((sum, { count = 0 }) => sum + count, 0);

function hasClients({ stats }: TopicContents): boolean {
  return stats !== undefined && (stats.publishers.length > 0 || Object.values(stats.subscriptions).some(({ consumers }) => consumers.length > 0));
}

function requireShown(shown: readonly NamespaceContents[], now: readonly NamespaceContents[]): void {
  const incarnations = (all: readonly NamespaceContents[]): [string, string | undefined][] =>
    [...all, ...topicsOf(all)].map((one) => ['topic' in one ? one.topic : one.namespace, one.incarnation]);
  const known = new Map(incarnations(shown));
  const [added] = incarnations(now).find(([name, incarnation]) => !known.has(name) || known.get(name) !== incarnation) ?? [];
  if (added !== undefined) throw new Error(`Nothing was deleted, because ${added} is newer than this dialog. Close it and open it again.`);
}

function Contents({ all }: { all: readonly NamespaceContents[] }): ReactElement {
  const sizeOf = ({ stats }: TopicContents): number => stats?.storageSize ?? 0;
  const topics = topicsOf(all).sort((a, b) => sizeOf(b) - sizeOf(a));
  const uncounted = topics.filter(({ count, stats }) => count === undefined || stats === undefined);
  const size = bytes(topics.reduce((sum, topic) => sum + sizeOf(topic), 0));
  return (
    <div className="lines">
      <p>
        This deletes {plural(all.length, 'namespace')} with {plural(topics.length, 'topic')}, {plural(messagesIn(all), 'unconsumed message')} and{' '}
        {size} of stored data.
      </p>
      {uncounted.length > 0 && <p className="note">These numbers lack {plural(uncounted.length, 'topic')} that cannot be counted now.</p>}
      <ul>
        {topics.slice(0, namedMax).map((one) => (
          <li key={one.topic}>
            {one.topic.replace(/^persistent:\/\//, '')}{' '}
            <small>{uncounted.includes(one) ? 'not counted' : `${plural(one.count ?? 0, 'message')}, ${bytes(sizeOf(one))}`}</small>
          </li>
        ))}
        {topics.length > namedMax && <li className="muted">and {plural(topics.length - namedMax, 'smaller topic')}</li>}
      </ul>
    </div>
  );
}
