import type { ExplainedPolicy } from '../../src/answers.js';
import { type Attempt, covers } from '../../src/attempt.js';
import { type Quotas, quotaKinds, quotasIn } from '../../src/form-values.js';
import { lossWarning } from '../../src/policy-loss.js';
import { call, versionAt } from '../api/rest.js';
import { Field, FormDialog } from '../ui/form-dialog.js';

interface PolicyDialogProps {
  path: string;
  /** The namespace, topic or partition that `policy` was read from. */
  readPath: string;
  policy: ExplainedPolicy;
  level: 'namespace' | 'topic';
}

const quotaPolicy = 'backlogQuotaMap';
/** Each level may set a part of these. */
const mergedPolicies = [quotaPolicy, 'inactiveTopicPolicies'];

function ownOf(policy: ExplainedPolicy | undefined, level: 'namespace' | 'topic'): unknown {
  return policy?.scopes === undefined ? policy?.[level] : policy.scopes.local;
}

export function PolicyDialog(props: PolicyDialogProps) {
  const { path, readPath, policy, level } = props;
  const { name, accepts = '' } = policy;
  const own = ownOf(policy, level);
  const begin = own ?? policy.value;
  const parts = partsIn(accepts, begin);
  const explainPath = `${readPath}/policies/explain`;
  const read = async () => (await call<ExplainedPolicy[]>(explainPath)).find((one) => one.name === name);
  const valueIn = (fields: FormData): unknown => {
    if (name === quotaPolicy) return quotasIn((field) => String(fields.get(field)));
    return parts === undefined ? jsonOf(fields.get('value'), accepts) : valuesOf(fields, parts, begin);
  };
  return (
    <FormDialog
      opener="Change"
      openerClass="quiet"
      title={name}
      description={<Levels policy={policy} level={level} />}
      submit="Save"
      edits={{ shown: policy, read, version: path === readPath ? () => versionAt(explainPath) : undefined }}
      act={(fields, attempt) => {
        const unsets = { local: fields.has('unset'), global: fields.has('unsetGlobal') };
        return save({ ...props, unsets, read, value: unsets.local || unsets.global ? undefined : valueIn(fields) }, attempt);
      }}
    >
      {name === quotaPolicy ? (
        <QuotaFields own={(own ?? {}) as Quotas} />
      ) : parts === undefined ? (
        <Field label="Value" hint={accepts}>
          <ValueInput name="value" value={begin} accepts={accepts} />
        </Field>
      ) : (
        parts.map((part) => (
          <Field key={part} label={part}>
            <ValueInput name={part} value={(begin as Record<string, unknown> | undefined)?.[part]} accepts="" />
          </Field>
        ))
      )}
      {own !== undefined && (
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

interface Change extends PolicyDialogProps {
  /** Undefined if the change only unsets. */
  value: unknown;
  unsets: { local: boolean; global: boolean };
  read(): Promise<ExplainedPolicy | undefined>;
}

async function save({ path, policy, level, value, unsets, read }: Change, attempt: Attempt): Promise<string> {
  const { name } = policy;
  const own = ownOf(policy, level);
  const above = policy.isExempt ? [] : [policy.broker, level === 'topic' ? policy.namespace : undefined];
  const inherited = [...above, unsets.global ? undefined : policy.scopes?.global];
  const levels = [...inherited, unsets.local ? undefined : (value ?? own)].filter((one) => one !== undefined);
  const after: unknown = mergedPolicies.includes(name) ? Object.assign({}, ...levels) : levels.at(-1);
  const warning = lossWarning({ name, before: policy.value, after, isDefault: policy.from === undefined });
  if (warning !== undefined) attempt.confirm(`${warning} That cannot be undone.`);
  const dropped =
    name === quotaPolicy && value ? quotaKinds.find(({ type }) => (own as Quotas | undefined)?.[type] && !(value as Quotas)[type]) : undefined;
  if (dropped !== undefined) attempt.confirm(`This removes the quota by ${dropped.title.toLowerCase()}.`);
  if (value !== undefined) {
    await attempt.send(`${path}/${name}`, 'POST', value);
    // A value that equals the default may be stored as none.
    const stored = (now: ExplainedPolicy | undefined): unknown => ownOf(now, level) ?? now?.value;
    await attempt.readBack(
      async () => stored(await read()),
      (now) => covers(now, value),
    );
    return `${name} is saved${policy.isObeyed ? ' and in effect' : ', and has no effect'}.`;
  }
  if (unsets.local) await attempt.send(`${path}/${name}`, 'DELETE');
  if (unsets.global) await attempt.send(`${path}/${name}?isGlobal=true`, 'DELETE');
  await attempt.readBack(read, (now) => !(unsets.local && ownOf(now, level) !== undefined) && !(unsets.global && now?.scopes !== undefined));
  return `${name} is unset.`;
}

const quotaActions = {
  producer_request_hold: 'producers wait',
  producer_exception: 'producers get errors',
  consumer_backlog_eviction: 'discard the oldest',
};

function QuotaFields({ own }: { own: Quotas }) {
  return quotaKinds.map(({ type, field, title, unit }) => (
    <div key={type} className="fields">
      <Field label={`${title} (${unit})`} hint="Empty inherits, and -1 is no limit.">
        <input name={field} inputMode="numeric" defaultValue={own[type]?.[field]} autoComplete="off" />
      </Field>
      <Field label={`Beyond this ${title.toLowerCase()}`}>
        <select name={type} defaultValue={own[type]?.policy}>
          {Object.entries(quotaActions).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </Field>
    </div>
  ));
}

function Levels({ policy, level }: Pick<PolicyDialogProps, 'policy' | 'level'>) {
  const levels: [title: string, value: unknown][] = [[`Set on this ${level}`, ownOf(policy, level)]];
  if (policy.scopes !== undefined) levels.push(['Set for all clusters', policy.scopes.global]);
  if (level === 'topic') levels.push(['Set on its namespace', policy.namespace]);
  levels.push(['Set on its broker', policy.broker]);
  return (
    <dl className="facts">
      {levels.map(([title, value]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>{value === undefined ? 'nothing' : <code>{JSON.stringify(value)}</code>}</dd>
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

/** `{a, b}`: a field for each. Undefined: it is one value, or one of values that have parts themselves. */
function partsIn(accepts: string, value: unknown): string[] | undefined {
  const names = /^\{([\w, ]+)\}$/.exec(accepts)?.[1]?.split(', ');
  const isNested = typeof value === 'object' && value !== null && Object.values(value).some((part) => typeof part === 'object' && part !== null);
  return isNested ? undefined : names;
}

function ValueInput({ name, value, accepts }: { name: string; value: unknown; accepts: string }) {
  const words =
    /^one of (.+)$/.exec(accepts)?.[1]?.split(', ') ?? (accepts === 'true or false' || typeof value === 'boolean' ? ['true', 'false'] : undefined);
  if (words !== undefined) {
    return (
      <select name={name} defaultValue={String(value ?? words[0])}>
        {words.map((word) => (
          <option key={word}>{word}</option>
        ))}
      </select>
    );
  }
  const text = value === undefined || value === null ? '' : typeof value === 'object' ? JSON.stringify(value, null, 2) : String(value);
  if (accepts.startsWith('{') || accepts.startsWith('a list')) return <textarea name={name} rows={6} spellCheck={false} defaultValue={text} />;
  return <input name={name} defaultValue={text} autoComplete="off" spellCheck={false} />;
}

/** Numbers, flags, lists and objects as JSON has them; all else is a text. */
function jsonOf(given: FormDataEntryValue | null, accepts: string): unknown {
  const text = String(given).trim();
  if (text === '') throw new Error('Enter a value.');
  if (accepts.startsWith('one of') || accepts === 'a text') return text;
  try {
    return JSON.parse(text);
  } catch {
    if (accepts === '') return text;
    throw new Error(`Invalid JSON. Expected ${accepts}.`);
  }
}

/** An omitted part would get a default, so only one that had no value may stay empty. */
function valuesOf(fields: FormData, parts: readonly string[], shown: unknown): Record<string, unknown> {
  const given = parts.filter((part) => String(fields.get(part)).trim() !== '');
  const hadValue = (part: string): boolean => ((shown as Record<string, unknown> | undefined)?.[part] ?? null) !== null;
  const emptied = parts.filter((part) => !given.includes(part) && (given.length === 0 || hadValue(part)));
  if (emptied.length > 0) throw new Error(`Enter a value for ${emptied.join(' and ')}.`);
  return Object.fromEntries(given.map((part) => [part, jsonOf(fields.get(part), '')]));
}
