import { covers } from '../../src/attempt.ts';
import { rolesIn } from '../../src/form-values.ts';
import { useLive } from '../api/live.ts';
import { useSettings, useTenants } from '../api/queries.ts';
import { call, namespacePath, tenantPath, versionAt } from '../api/rest.ts';
import { Field, FormDialog, requiredText } from '../ui/form-dialog.tsx';
import { bytes, count } from '../ui/format.ts';
import { NameSelect } from '../ui/name-select.tsx';
import { Badge, type Column, Failure, Panel, Table } from '../ui/parts.tsx';
import { useAccess, useMayChange } from '../ui/rights.ts';
import { linkTo } from '../ui/route.ts';
import { Share } from '../ui/share.tsx';
import { DeleteNamespace, DeleteTenant } from './delete-namespaces.tsx';

const quotas = [
  { name: 'maxNamespaces', title: 'Namespaces', show: count },
  { name: 'maxTopics', title: 'Topics and partitions', show: count },
  { name: 'maxSubscriptions', title: 'Subscriptions and readers', show: count },
  { name: 'maxConnections', title: 'Producers and consumers', show: count },
  { name: 'maxOpenTransactions', title: 'Open transactions', show: count },
  { name: 'maxSchemaVersions', title: 'Schema versions', show: count },
  { name: 'maxStoredBytes', title: 'Stored bytes', show: bytes },
  { name: 'publishRateInMsgs', title: 'Messages in /s', show: count },
  { name: 'publishRateInBytes', title: 'Bytes in /s', show: bytes },
  { name: 'dispatchRateInMsgs', title: 'Messages out /s', show: count },
  { name: 'dispatchRateInBytes', title: 'Bytes out /s', show: bytes },
] as const;

type Quota = (typeof quotas)[number];
type Limits = Partial<Record<Quota['name'], number>>;

interface TenantInfo {
  adminRoles: string[];
  allowedClusters: string[];
}

/** The broker's own tenant, which cannot have quotas. */
const systemTenant = 'pulsar';

export function TenantsPage({ tenant }: { tenant: string | undefined }) {
  const { data: tenants, error } = useTenants();
  const shown = tenant ?? tenants?.find((name) => name !== systemTenant) ?? tenants?.[0];
  const isMissing = shown !== undefined && tenants?.includes(shown) === false;
  const { isSuperuser } = useAccess();
  const mayEdit = useMayChange() && isSuperuser;
  return (
    <>
      <div className="title">
        <h1>Tenants</h1>
        <NameSelect label="Tenant" names={tenants} chosen={shown} choose={(name) => location.replace(linkTo(['tenants', name]))} />
        <div className="end">
          {mayEdit && <NewTenant />}
          {mayEdit && shown !== undefined && !isMissing && shown !== systemTenant && <DeleteTenant key={shown} tenant={shown} />}
        </div>
      </div>
      <Failure error={error} />
      {isMissing && <p className="empty">The tenant {shown} does not exist, or you do not administer it.</p>}
      {shown !== undefined && !isMissing && (
        <div className="columns" key={shown}>
          <Usage tenant={shown} mayEdit={mayEdit && shown !== systemTenant} />
          <div className="subscriptions">
            <Namespaces tenant={shown} />
            {isSuperuser && <Admins tenant={shown} mayEdit={mayEdit} />}
          </div>
        </div>
      )}
    </>
  );
}

function Usage({ tenant, mayEdit }: { tenant: string; mayEdit: boolean }) {
  const { data: usage, error } = useLive<Record<Quota['name'], { used: number; limit: number }>>(tenantPath(tenant, 'usage'));
  const { data: limits } = useLive<Limits>(tenantPath(tenant, 'quotas'));
  const rows = usage === undefined ? [] : quotas.map((quota) => ({ ...quota, ...usage[quota.name] }));
  const columns: Column<(typeof rows)[number]>[] = [
    {
      name: 'Quota',
      cell: ({ title, name, used, limit }) => (
        <>
          <span title={name}>{title}</span> {limit > 0 && used >= limit && <Badge tone="bad">reached</Badge>}
        </>
      ),
    },
    { name: 'Used', isNumber: true, cell: ({ used, show }) => show(used) },
    {
      name: 'Limit',
      cell: ({ title, used, limit, show }) =>
        limit === 0 ? <span className="muted">none</span> : <Share label={title} text={show(limit)} share={used / limit} isLimit />,
    },
  ];
  return (
    <Panel title="Quotas and usage" actions={mayEdit && limits !== undefined && <EditQuotas tenant={tenant} limits={limits} />}>
      <Failure error={error} />
      {usage !== undefined && <Table label="Quotas" columns={columns} rows={rows} keyOf={({ name }) => name} empty="" />}
    </Panel>
  );
}

function EditQuotas({ tenant, limits }: { tenant: string; limits: Limits }) {
  const path = tenantPath(tenant, 'quotas');
  return (
    <FormDialog
      opener="Edit quotas"
      title={`Quotas of ${tenant}`}
      description={<p>An empty field sets no quota. A quota below the present usage deletes nothing, and refuses what would add to it.</p>}
      edits={{ shown: limits, read: () => call(path), version: () => versionAt(path) }}
      submit="Save"
      act={async (fields, attempt) => {
        const given = quotas.filter(({ name }) => fields.get(name) !== '');
        const body: Limits = Object.fromEntries(given.map(({ name }) => [name, Number(fields.get(name))]));
        await attempt.send(path, 'PUT', body);
        await attempt.readBack(
          () => call<Limits>(path),
          (stored) => quotas.every(({ name }) => (stored[name] ?? 0) === (body[name] ?? 0)),
        );
        return `Saved the quotas of ${tenant}.`;
      }}
    >
      <div className="fields">
        {quotas.map(({ name, title }) => (
          <Field key={name} label={title}>
            <input name={name} type="number" min="0" defaultValue={limits[name]} />
          </Field>
        ))}
      </div>
    </FormDialog>
  );
}

function Namespaces({ tenant }: { tenant: string }) {
  const { data, error } = useLive<string[]>(namespacePath(tenant));
  const mayChange = useMayChange();
  const columns: Column<string>[] = [
    { name: 'Namespace', cell: (name) => <span className="name lines">{name}</span> },
    { name: 'Topics', cell: (name) => <a href={linkTo(['topics'], { tenant, filter: `${name}/` })}>Topics</a> },
    { name: 'Permissions', isExtra: true, cell: (name) => <a href={linkTo(['permissions', name])}>Permissions</a> },
    { name: 'Policies', isExtra: true, cell: (name) => <a href={linkTo(['policies', name])}>Policies</a> },
  ];
  if (mayChange && tenant !== systemTenant) columns.push({ name: 'Action', isNumber: true, cell: (name) => <DeleteNamespace namespace={name} /> });
  const create = mayChange && (
    <FormDialog
      opener="New namespace"
      title={`New namespace of ${tenant}`}
      submit="Create"
      act={async (fields, attempt) => {
        const name = requiredText(fields, 'name');
        await attempt.send(namespacePath(tenant, name), 'PUT');
        await attempt.readBack(
          () => call<string[]>(namespacePath(tenant)),
          (names) => names.includes(`${tenant}/${name}`),
        );
        return `Created ${tenant}/${name}.`;
      }}
    >
      <NameField />
    </FormDialog>
  );
  return (
    <Panel title="Namespaces" actions={create}>
      <Failure error={error} />
      {data !== undefined && <Table label="Namespaces" columns={columns} rows={data} keyOf={String} empty="No namespaces." />}
    </Panel>
  );
}

function Admins({ tenant, mayEdit }: { tenant: string; mayEdit: boolean }) {
  const { data, error } = useLive<TenantInfo>(tenantPath(tenant));
  const edit = mayEdit && data !== undefined && (
    <FormDialog
      opener="Edit admins"
      title={`Admins of ${tenant}`}
      edits={{ shown: data, read: () => call(tenantPath(tenant)), version: () => versionAt(tenantPath(tenant)) }}
      submit="Save"
      act={async (fields, attempt) => {
        const body = { ...data, adminRoles: rolesIn(String(fields.get('roles')), data.adminRoles) };
        const removed = data.adminRoles.filter((role) => !body.adminRoles.includes(role));
        if (removed.length > 0) attempt.confirm(`This removes ${removed.join(', ')} from the admins.`);
        await attempt.send(tenantPath(tenant), 'POST', body);
        await attempt.readBack(
          () => call(tenantPath(tenant)),
          (stored) => covers(stored, body),
        );
        return `Saved the admins of ${tenant}.`;
      }}
    >
      <RolesField roles={data.adminRoles} />
    </FormDialog>
  );
  return (
    <Panel title="Admin roles" actions={edit}>
      <Failure error={error} />
      <ul className="explanation lines">
        {data?.adminRoles.map((role) => (
          <li key={role}>{role}</li>
        ))}
        {data?.adminRoles.length === 0 && <li>None: only superusers administer this tenant.</li>}
      </ul>
    </Panel>
  );
}

function NewTenant() {
  const cluster = useSettings().data?.clusterName;
  return (
    <FormDialog
      opener="New tenant"
      title="New tenant"
      submit="Create"
      act={async (fields, attempt) => {
        const name = requiredText(fields, 'name');
        const body = { adminRoles: rolesIn(String(fields.get('roles'))), allowedClusters: [cluster] };
        await attempt.send(tenantPath(name), 'PUT', body);
        await attempt.readBack(
          () => call(tenantPath(name)),
          (stored) => covers(stored, body),
        );
        location.hash = linkTo(['tenants', name]);
        return `Created ${name}.`;
      }}
    >
      <NameField />
      <RolesField roles={[]} />
    </FormDialog>
  );
}

function NameField() {
  return (
    <Field label="Name">
      <input name="name" required autoComplete="off" spellCheck={false} />
    </Field>
  );
}

function RolesField({ roles }: { roles: readonly string[] }) {
  return (
    <Field label="Admin roles" hint="One per line, or separated by commas. Quote a role that contains a comma.">
      <textarea name="roles" rows={3} defaultValue={roles.join('\n')} spellCheck={false} />
    </Field>
  );
}
