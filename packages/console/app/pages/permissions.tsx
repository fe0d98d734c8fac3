import type { ReactNode } from 'react';
import { type Attempt, covers, type Edit } from '../../src/attempt.ts';
import { rolesIn, topicIn } from '../../src/form-values.ts';
import { exists } from '../api/contents.ts';
import { useLiveResult } from '../api/live.ts';
import { adminPath, call, namespacePath, partsOf, versionAt } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { Badge, type Column, Failure, Panel, Table } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { TopicLink } from '../ui/topic-link.tsx';
import { NamespacePage } from './namespace-page.tsx';

const allActions = ['produce', 'consume', 'functions', 'sources', 'sinks', 'packages'];

type ByRole = Record<string, string[]>;

interface AuthPolicies {
  namespace_auth?: ByRole;
  destination_auth?: Record<string, ByRole>;
  /** The roles by subscription. */
  subscription_auth_roles?: Record<string, string[]>;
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
  const { data, error } = useLiveResult(`grants in ${namespace}`, () => authPoliciesOf(namespace));
  const mayChange = useMayChange();
  const applying = [undefined, topic, topic?.replace(/-partition-\d+$/, '')];
  const rows = data && grantsOf(data).filter((grant) => topic === undefined || applying.includes(grant.topic));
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
      <SubscriptionGrants namespace={namespace} roles={data?.subscription_auth_roles} />
      <p className="explanation">Superusers and the tenant's admins need no grant. Grants apply only where authorization is enabled.</p>
    </Panel>
  );
}

function SubscriptionGrants({ namespace, roles = {} }: { namespace: string; roles: AuthPolicies['subscription_auth_roles'] }): ReactNode {
  const rows = Object.entries(roles).sort(([a], [b]) => a.localeCompare(b));
  const shown: readonly Column<(typeof rows)[number]>[] = [
    { name: `Subscription, on any topic of ${namespace}`, cell: ([name]) => <span className="name lines">{name}</span> },
    { name: 'Only for the roles', cell: ([, all]) => <span className="name lines">{all.join(', ')}</span> },
  ];
  return rows.length > 0 && <Table label="Grants on subscriptions" columns={shown} rows={rows} keyOf={([name]) => name} empty="" />;
}

async function authPoliciesOf(namespace: string): Promise<AuthPolicies> {
  return (await call<{ auth_policies?: AuthPolicies }>(namespacePath(namespace))).auth_policies ?? {};
}

function grantsOf({ namespace_auth = {}, destination_auth = {} }: AuthPolicies): Grant[] {
  const on = (topic: string | undefined, byRole: ByRole) => Object.entries(byRole).map(([role, actions]) => ({ role, actions, topic }));
  return [...on(undefined, namespace_auth), ...Object.entries(destination_auth).flatMap(([topic, byRole]) => on(topic, byRole))].sort(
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

async function storedActions(namespace: string, { topic, role }: Omit<Grant, 'actions'>): Promise<string[] | undefined> {
  return grantsOf(await authPoliciesOf(namespace))
    .find((grant) => grant.topic === topic && grant.role === role)
    ?.actions.toSorted();
}

function editOf(namespace: string, grant: Omit<Grant, 'actions'>, actions: readonly string[] | undefined): Edit {
  const path = grant.topic === undefined ? namespacePath(namespace, 'permissions') : adminPath(grant.topic, 'permissions');
  return { shown: actions?.toSorted(), read: () => storedActions(namespace, grant), version: () => versionAt(path) };
}

/** The role and topic that the form for a new grant names. */
async function newGrantIn(fields: FormData, namespace: string, topic: string | undefined, attempt: Attempt): Promise<Omit<Grant, 'actions'>> {
  const [role, ...others] = rolesIn(String(fields.get('role')));
  if (role === undefined || others.length > 0) throw new Error('Enter one role. Quote a role that contains a comma.');
  const given = String(fields.get('topic') ?? '').trim();
  const grant = { role, topic: topic ?? (given === '' ? undefined : topicIn(given, namespace).replace(/^topic:/, 'persistent:')) };
  if (grant.topic !== undefined && partsOf(grant.topic).namespace !== namespace)
    throw new Error(`The topic must be in ${namespace}, and ${given} is not`);
  const before = await storedActions(namespace, grant);
  if (before !== undefined) attempt.confirm(`This replaces the grant of ${before.join(', ')} that ${role} has here.`);
  await attempt.requireUnchanged(editOf(namespace, grant, before));
  return grant;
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
      edits={before && editOf(namespace, before, before.actions)}
      act={async (fields, attempt) => {
        const actions = fields.getAll('actions');
        if (actions.length === 0) throw new Error('Choose at least one permission');
        const grant = before ?? (await newGrantIn(fields, namespace, topic, attempt));
        await attempt.send(grantPath(namespace, grant), 'POST', actions);
        await attempt.readBack(
          () => storedActions(namespace, grant),
          (stored) => covers(stored, actions),
        );
        const isMissing = grant.topic !== undefined && !(await exists(grant.topic));
        return `Granted ${actions.join(', ')} to ${grant.role}.${isMissing ? ` The topic ${grant.topic} does not exist yet: check its name.` : ''}`;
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
      edits={editOf(namespace, grant, actions)}
      act={async (_fields, attempt) => {
        await attempt.send(grantPath(namespace, grant), 'DELETE');
        await attempt.readBack(
          () => storedActions(namespace, grant),
          (stored) => stored === undefined,
        );
        return `Revoked the grant of ${role}.`;
      }}
    />
  );
}
