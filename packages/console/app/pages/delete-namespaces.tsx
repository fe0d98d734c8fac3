import { type ReactElement, useState } from 'react';
import { deletionQuery, type NamespaceContents, namespaceContents, type TopicContents, topicsIn } from '../api/contents.ts';
import { useLiveResult } from '../api/live.ts';
import { call, namespacePath, tenantPath, unlessMissing } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { bytes, plural } from '../ui/format.ts';
import { linkTo } from '../ui/route.ts';
import { confirmGrowth } from './discard.tsx';

/* These dialogs check that they have shown what goes, and then leave the deletion to the broker, which completes it whatever happens. */

const namedMax = 10;

interface Doomed {
  /** Of the tenant or namespace. */
  readonly incarnation: string;
  readonly namespaces: readonly NamespaceContents[];
}

export function DeleteNamespace({ namespace }: { namespace: string }): ReactElement {
  const read = async (): Promise<Doomed> => {
    const contents = await namespaceContents(namespace);
    return { incarnation: contents.incarnation, namespaces: [contents] };
  };
  return (
    <Deletion
      opener="Delete"
      name={namespace}
      path={namespacePath(namespace)}
      description="Its topics, policies and grants are deleted."
      read={read}
    />
  );
}

export function DeleteTenant({ tenant }: { tenant: string }): ReactElement {
  const read = async (): Promise<Doomed> => {
    const { incarnation } = await call<{ incarnation: string }>(tenantPath(tenant, 'incarnation'));
    const namespaces: NamespaceContents[] = [];
    for (const namespace of await call<string[]>(namespacePath(tenant))) namespaces.push(await namespaceContents(namespace));
    return { incarnation, namespaces };
  };
  const leave = (): void => {
    location.hash = linkTo(['tenants']);
  };
  return (
    <Deletion
      opener="Delete tenant"
      name={tenant}
      path={tenantPath(tenant)}
      description="Its namespaces, topics, policies, grants, quotas and token issuers are deleted."
      read={read}
      deleted={leave}
    />
  );
}

interface DeletionProps {
  opener: string;
  name: string;
  path: string;
  description: string;
  read(): Promise<Doomed>;
  deleted?(): void;
}

function Deletion({ opener, name, path, description, read, deleted }: DeletionProps): ReactElement {
  const [running, setRunning] = useState<readonly NamespaceContents[]>();
  return (
    <FormDialog
      opener={opener}
      title={`Delete ${name}?`}
      description={<p>{description} This cannot be undone.</p>}
      removes={{ read, show: ({ namespaces }) => <Contents all={namespaces} /> }}
      submit="Delete permanently"
      isDangerous
      ifUnknown="If the deletion has begun, the brokers complete it, and the overview lists it until then."
      act={async (fields, attempt, { incarnation, namespaces: shown }) => {
        if (String(fields.get('name')).trim() !== name) throw new Error(`Type ${name} to confirm.`);
        const { namespaces: now } = await read();
        const added = addedTo(shown, now);
        if (!fields.has('force')) requireUnused(now, added);
        if (added !== undefined) attempt.confirm('There are topics or namespaces that this dialog does not show, and they are deleted too.');
        else confirmGrowth(attempt, messagesIn(shown), messagesIn(now));
        setRunning(now);
        await attempt.send(`${path}?${deletionQuery(true, incarnation)}`, 'DELETE').finally(() => setRunning(undefined));
        deleted?.();
        return `${name} is deleted.`;
      }}
    >
      <Field label="Type its name to confirm">
        <input name="name" required autoComplete="off" spellCheck={false} />
      </Field>
      <label className="check">
        <input type="checkbox" name="force" /> Force, even with connected clients or replicated topics
      </label>
      {running !== undefined && <TopicsLeft all={running} />}
    </FormDialog>
  );
}

function TopicsLeft({ all }: { all: readonly NamespaceContents[] }): ReactElement {
  const names = all.map(({ namespace }) => namespace);
  const { data: left } = useLiveResult(`topics left in ${names}`, async () => {
    const lists = await Promise.all(names.map((namespace) => topicsIn(namespace).catch(unlessMissing)));
    return lists.reduce((sum, list) => sum + (list?.length ?? 0), 0);
  });
  return <p role="status">Deleting: {plural(left ?? topicsOf(all).length, 'topic is', 'topics are')} left. This goes on if you close the page.</p>;
}

const topicsOf = (all: readonly NamespaceContents[]): TopicContents[] => all.flatMap(({ topics }) => topics);
const messagesIn = (all: readonly NamespaceContents[]): number => topicsOf(all).reduce((sum, { count = 0 }) => sum + count, 0);

function hasClients({ stats }: TopicContents): boolean {
  return stats !== undefined && (stats.publishers.length > 0 || Object.values(stats.subscriptions).some(({ consumers }) => consumers.length > 0));
}

/** A topic or namespace that the dialog has not shown. */
function addedTo(shown: readonly NamespaceContents[], now: readonly NamespaceContents[]): string | undefined {
  const incarnations = (all: readonly NamespaceContents[]): [string, string | undefined][] =>
    [...all, ...topicsOf(all)].map((one) => ['topic' in one ? one.topic : one.namespace, one.incarnation]);
  const known = new Map(incarnations(shown));
  const [added] = incarnations(now).find(([name, incarnation]) => !known.has(name) || known.get(name) !== incarnation) ?? [];
  return added;
}

function requireUnused(all: readonly NamespaceContents[], added: string | undefined): void {
  if (added !== undefined) throw new Error(`Nothing was deleted, because ${added} is newer than this dialog. Open it again, or choose Force.`);
  const used = topicsOf(all).find(hasClients);
  if (used !== undefined) throw new Error(`Clients are connected to ${used.topic}, so nothing was deleted. Stop them, or choose Force.`);
  const unknown = topicsOf(all).find(({ stats }) => stats === undefined);
  if (unknown !== undefined) throw new Error(`${unknown.topic} cannot be checked for clients, so nothing was deleted. Try again, or choose Force.`);
  const replicated = topicsOf(all).find(({ stats }) => Object.keys(stats?.replication ?? {}).length > 0);
  if (replicated !== undefined) throw new Error(`${replicated.topic} is replicated, so nothing was deleted. End its replication, or choose Force.`);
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
