import type { ExplainedPolicy } from '../../src/answers.ts';
import { type Attempt, covers } from '../../src/attempt.ts';
import { type Quotas, quotaKinds, quotasIn } from '../../src/form-values.ts';
import { lossWarning } from '../../src/policy-loss.ts';
import { policyIn } from '../../src/policy-values.ts';
import { policiesAt } from '../api/queries.ts';
import { unlessMissing, versionAt } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { PolicyFields } from './policy-fields.tsx';
import { exceptionsOf, PolicyValue, quotaPolicy } from './policy-value.tsx';

interface PolicyDialogProps {
  path: string;
  /** The namespace, topic or partition that `policy` was read from. */
  readPath: string;
  policy: ExplainedPolicy;
  level: 'namespace' | 'topic';
}

/** Each level may set a part of these. */
const mergedPolicies = [quotaPolicy, 'inactiveTopicPolicies'];

function ownOf(policy: ExplainedPolicy | undefined, level: 'namespace' | 'topic'): unknown {
  return policy?.scopes === undefined ? policy?.[level] : policy.scopes.local;
}

export function PolicyDialog(props: PolicyDialogProps) {
  const { path, readPath, policy, level } = props;
  const { name } = policy;
  const own = ownOf(policy, level);
  const valueIn = (fields: FormData): unknown => {
    if (name === quotaPolicy) return quotasIn((field) => String(fields.get(field)));
    const value = policyIn(policy, (field) => fields.getAll(field).map(String));
    // Pulsar's tools store further fields, which the form does not show.
    const hidden = Object.entries(policy.parts && own ? own : {}).filter(([part]) => !Object.hasOwn(policy.parts ?? {}, part));
    return hidden.length === 0 ? value : { ...Object.fromEntries(hidden), ...(value as object) };
  };
  return (
    <FormDialog
      opener="Change"
      openerClass="quiet"
      title={name}
      description={<Levels policy={policy} level={level} />}
      submit="Save"
      edits={{
        shown: policy,
        read: () => policyAt(readPath, name),
        version: path === readPath ? () => versionAt(`${path}/policies/explain`) : undefined,
      }}
      act={(fields, attempt) => {
        const unsets = { local: fields.has('unset'), global: fields.has('unsetGlobal') };
        return save({ ...props, unsets, value: unsets.local || unsets.global ? undefined : valueIn(fields) }, attempt);
      }}
    >
      <PolicyFields policy={policy} own={own} />
      {(own !== undefined || exceptionsOf(policy).length > 0) && (
        <label className="check">
          <input type="checkbox" name="unset" /> Unset here and inherit the policy
        </label>
      )}
      {policy.scopes !== undefined && (
        <label className="check">
          <input type="checkbox" name="unsetGlobal" /> Unset the global policy, in all clusters
        </label>
      )}
    </FormDialog>
  );
}

async function policyAt(path: string, name: string): Promise<ExplainedPolicy | undefined> {
  return (await policiesAt(path)).find((one) => one.name === name);
}

interface Change extends PolicyDialogProps {
  /** Undefined if the change only unsets. */
  value: unknown;
  unsets: { local: boolean; global: boolean };
}

async function save(change: Change, attempt: Attempt): Promise<string> {
  const { path, readPath, policy, level, value, unsets } = change;
  const { name } = policy;
  const read = () => policyAt(readPath, name);
  // A partition that unsets a policy has that of its topic again.
  const whole = level === 'topic' && unsets.local ? /^(.+)-partition-\d+$/.exec(path)?.[1] : undefined;
  const shared = whole === undefined ? undefined : ownOf(await policyAt(whole, name).catch(unlessMissing), level);
  confirmLosses(change, shared, attempt);
  if (value !== undefined) {
    await attempt.send(`${path}/${name}`, 'POST', value);
    // A value that equals the default may be stored as none.
    const isSaved = (now: ExplainedPolicy | undefined): boolean => covers(ownOf(now, level) ?? (value === 'UNDEFINED' ? value : now?.value), value);
    const { isObeyed, obstacle } = (await attempt.readBack(read, isSaved, (now) => ownOf(now, level))) ?? {};
    return `${name} is saved${isObeyed ? ' and in effect' : `, and has no effect${obstacle === undefined ? '' : `: ${obstacle}`}`}.`;
  }
  if (unsets.local) await attempt.send(`${path}/${name}`, 'DELETE');
  if (unsets.global) await attempt.send(`${path}/${name}?isGlobal=true`, 'DELETE');
  const isUnset = (now: ExplainedPolicy | undefined): boolean =>
    (!unsets.local || covers(ownOf(now, level), shared)) && !(unsets.global && now?.scopes !== undefined);
  await attempt.readBack(read, isUnset, (now) => now?.[level]);
  return shared === undefined ? `${name} is unset.` : `${name} is unset on this partition, which has the value of its topic.`;
}

/** `shared` is what a partition's topic sets. */
function confirmLosses({ policy, level, value, unsets }: Change, shared: unknown, attempt: Attempt): void {
  const { name } = policy;
  const own = ownOf(policy, level);
  const exceptions = value !== undefined || unsets.local ? exceptionsOf(policy) : [];
  if (exceptions.length > 0) attempt.confirm(`This also replaces the own value of partition ${exceptions.map(([index]) => index).join(', ')}.`);
  if (policy.partitions === null) attempt.confirm('The partitions have not answered. This also replaces any value of their own.');
  const above = policy.isExempt ? [] : [policy.broker, level === 'topic' ? policy.namespace : undefined];
  const inherited = [...above, unsets.global ? undefined : policy.scopes?.global, shared];
  const levels = [...inherited, unsets.local ? undefined : (value ?? own)].filter((one) => one !== undefined);
  const after: unknown = mergedPolicies.includes(name) ? Object.assign({}, ...levels) : levels.at(-1);
  const warning = [policy.value, ...exceptions.map(([, one]) => one)]
    .map((before) => lossWarning({ name, before, after, isDefault: policy.from === undefined }))
    .find(Boolean);
  if (warning !== undefined) attempt.confirm(`${warning} That cannot be undone.`);
  const dropped =
    name === quotaPolicy && value ? quotaKinds.find(({ type }) => (own as Quotas | undefined)?.[type] && !(value as Quotas)[type]) : undefined;
  if (dropped !== undefined) attempt.confirm(`This removes the quota by ${dropped.title.toLowerCase()}.`);
}

function Levels({ policy, level }: Pick<PolicyDialogProps, 'policy' | 'level'>) {
  const levels: [title: string, value: unknown][] = [[`Set on this ${level}`, ownOf(policy, level)]];
  for (const [index, value] of exceptionsOf(policy)) levels.push([`Set on partition ${index}`, value]);
  if (policy.scopes !== undefined) levels.push(['Set for all clusters', policy.scopes.global]);
  if (level === 'topic') levels.push(['Set on its namespace', policy.namespace]);
  levels.push(['Set on its broker', policy.broker]);
  return (
    <dl className="facts">
      {levels.map(([title, value]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>{value === undefined ? 'nothing' : <PolicyValue name={policy.name} value={value} />}</dd>
        </div>
      ))}
      {policy.isExempt && (
        <div>
          <dt>Dead letters</dt>
          <dd>They expire only under a policy of this topic.</dd>
        </div>
      )}
      {policy.settings.length > 0 && (
        <div>
          <dt>Broker settings</dt>
          <dd>{policy.settings.join(', ')}</dd>
        </div>
      )}
    </dl>
  );
}
