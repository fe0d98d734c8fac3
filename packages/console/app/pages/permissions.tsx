import { useQuery } from '@tanstack/react-query';
import { refresh } from '../api/queries.js';
import { adminPath, call, namespacePath, partsOf } from '../api/rest.js';
import { Field, FormDialog } from '../ui/form-dialog.js';
import { Badge, type Column, Failure, Panel, Table } from '../ui/parts.js';
import { useMayChange } from '../ui/rights.js';
import { TopicLink } from '../ui/topic-link.js';
import { NamespacePage } from './namespace-page.js';

const allActions = ['produce', 'consume', 'functions', 'sources', 'sinks', 'packages'];

type ByRole = Record<string, string[]>;

interface NamespacePolicies {
  auth_policies?: { namespace_auth?: ByRole; destination_auth?: Record<string, ByRole> };
}

interface Grant {
  role: string;
  actions: string[];
  /** Undefined: the whole namespace. */
  topic: string | undefined;
}

export function PermissionsPage({ namespace }: { namespace: string | undefined }) {
  return (
    <NamespacePage page="permissions" title="Permissions" namespace={namespace}>
      {(shown) => <Grants key={shown} namespace={shown} />}
    </NamespacePage>
  );
}

/** The grants in a namespace, or those that apply to one of its topics. */
export function Grants({ namespace, topic }: { namespace: string; topic?: string }) {
  const { data, error } = useQuery({ queryKey: ['grants', namespace], queryFn: () => grantsIn(namespace) });
  const mayChange = useMayChange();
  const applying = [undefined, topic, topic?.replace(/-partition-\d+$/, '')];
  const rows = data?.filter((grant) => topic === undefined || applying.includes(grant.topic));
  const action: Column<Grant> = {
    name: 'Action',
    isNumber: true,
    cell: (grant) => (
      <div className="acts">
        <GrantDialog namespace={namespace} topic={grant.topic} before={grant} />
        <Revoke namespace={namespace} grant={grant} />
      </div>
    ),
  };
  return (
    <Panel title="Grants" actions={mayChange && <GrantDialog namespace={namespace} topic={topic} />}>
      <Failure error={error} />
      {rows !== undefined && (
        <Table
          label="Grants"
          columns={mayChange ? [...columns, action] : columns}
          rows={rows}
          keyOf={(grant) => JSON.stringify([grant.topic, grant.role])}
          empty="No grants."
        />
      )}
      <p className="explanation">Superusers and the tenant's admins need no grant. Grants apply only where authorization is enabled.</p>
    </Panel>
  );
}

async function grantsIn(namespace: string): Promise<Grant[]> {
  const { namespace_auth = {}, destination_auth = {} } = (await call<NamespacePolicies>(namespacePath(namespace))).auth_policies ?? {};
  const grantsOf = (topic: string | undefined, byRole: ByRole) => Object.entries(byRole).map(([role, actions]) => ({ role, actions, topic }));
  return [...grantsOf(undefined, namespace_auth), ...Object.entries(destination_auth).flatMap(([topic, byRole]) => grantsOf(topic, byRole))].sort(
    (a, b) => (a.topic ?? '').localeCompare(b.topic ?? '') || a.role.localeCompare(b.role),
  );
}

const columns: readonly Column<Grant>[] = [
  { name: 'Role', cell: ({ role }) => <span className="name lines">{role}</span> },
  { name: 'Applies to', cell: ({ topic }) => <div className="lines">{topic === undefined ? 'all topics' : <TopicLink topic={topic} />}</div> },
  {
    name: 'May',
    cell: ({ actions }) => (
      <div className="badges">
        {actions.map((name) => (
          <Badge key={name} tone="accent">
            {name}
          </Badge>
        ))}
      </div>
    ),
  },
];

function grantPath(namespace: string, { topic, role }: Omit<Grant, 'actions'>): string {
  // A browser resolves these as parts of the path, which would then name the topic or namespace itself.
  if (['', '.', '..'].includes(role)) throw new Error(`The console cannot address the role "${role}": use the REST API`);
  return topic === undefined ? namespacePath(namespace, 'permissions', role) : adminPath(topic, 'permissions', role);
}

async function storedActions(namespace: string, { topic, role }: Grant): Promise<string[] | undefined> {
  type ByRole = Record<string, string[]>;
  const { auth_policies: grants } = await call<{ auth_policies: { namespace_auth: ByRole; destination_auth: Record<string, ByRole> } }>(
    namespacePath(namespace),
  );
  return (topic === undefined ? grants.namespace_auth : grants.destination_auth[topic])?.[role]?.toSorted();
}

function GrantDialog({ namespace, topic, before }: { namespace: string; topic: string | undefined; before?: Grant }) {
  const asksForTopic = topic === undefined && before === undefined;
  return (
    <FormDialog
      opener={before === undefined ? 'Grant' : 'Change'}
      openerClass={before === undefined ? 'primary' : ''}
      title={`Grant permissions ${topic === undefined ? `in ${namespace}` : `on ${partsOf(topic).name}`}`}
      description={<p>This replaces the role's earlier grant at the same level.</p>}
      submit="Save"
      edits={before && { shown: before.actions.toSorted(), read: () => storedActions(namespace, before) }}
      act={async (fields) => {
        const role = before?.role ?? String(fields.get('role')).trim();
        const actions = fields.getAll('actions');
        if (actions.length === 0) throw new Error('Choose at least one permission');
        await call(grantPath(namespace, { role, topic: topic ?? topicIn(namespace, String(fields.get('topic') ?? '').trim()) }), {
          method: 'POST',
          body: actions,
        });
        await refresh();
        return `Granted ${actions.join(', ')} to ${role}.`;
      }}
    >
      <Field label="Role">
        <input name="role" required readOnly={before !== undefined} defaultValue={before?.role} autoComplete="off" spellCheck={false} />
      </Field>
      {asksForTopic && (
        <Field label="Topic" hint="Leave it empty for the whole namespace.">
          <input name="topic" autoComplete="off" spellCheck={false} />
        </Field>
      )}
      <fieldset className="choices">
        <legend>Permissions</legend>
        {allActions.map((name) => (
          <label key={name} className="check">
            <input type="checkbox" name="actions" value={name} defaultChecked={before?.actions.includes(name)} /> {name}
          </label>
        ))}
      </fieldset>
    </FormDialog>
  );
}

/** Takes a short or full name. Undefined for none. */
function topicIn(namespace: string, given: string): string | undefined {
  if (given === '') return undefined;
  const topic = given.includes('://') ? given : `persistent://${given.includes('/') ? given : `${namespace}/${given}`}`;
  if (partsOf(topic).namespace !== namespace) throw new Error(`The topic must be in ${namespace}, and ${given} is not`);
  return topic;
}

function Revoke({ namespace, grant }: { namespace: string; grant: Grant }) {
  const { role, topic, actions } = grant;
  return (
    <FormDialog
      opener="Revoke"
      title={`Revoke ${actions.join(', ')} from ${role}?`}
      description={
        <p>
          This removes its grant on {topic ?? `the whole namespace ${namespace}`}. Its producers and consumers are disconnected, unless another grant
          covers them.
        </p>
      }
      submit="Revoke"
      isDangerous
      act={async () => {
        await call(grantPath(namespace, grant), { method: 'DELETE' });
        await refresh();
        return `Revoked the grant of ${role}.`;
      }}
    />
  );
}
