import type { ExplainedPolicy } from '../../src/answers.js';
import { lossWarning } from '../../src/policy-loss.js';
import { refresh } from '../api/queries.js';
import { call } from '../api/rest.js';
import { Field, FormDialog } from '../ui/form-dialog.js';

interface PolicyDialogProps {
  path: string;
  /** The namespace, topic or partition that `policy` was read from. */
  readPath: string;
  policy: ExplainedPolicy;
  level: 'namespace' | 'topic';
}

export function PolicyDialog({ path, readPath, policy, level }: PolicyDialogProps) {
  const { name, accepts = '' } = policy;
  const own = policy[level];
  const begin = own ?? policy.value;
  const parts = partsIn(accepts, begin);
  return (
    <FormDialog
      opener="Change"
      openerClass="quiet"
      title={name}
      description={<Levels policy={policy} level={level} />}
      submit="Save"
      edits={{ shown: policy, read: async () => (await call<ExplainedPolicy[]>(`${readPath}/policies/explain`)).find((one) => one.name === name) }}
      act={async (fields, _closed, confirm) => {
        const isUnset = fields.has('unset');
        const body = isUnset ? undefined : parts === undefined ? jsonOf(fields.get('value'), accepts) : valuesOf(fields, parts, begin);
        const after = body ?? (level === 'topic' ? policy.namespace : undefined) ?? policy.broker;
        const warning = lossWarning({ name, before: policy.value, after, isDefault: policy.from === undefined });
        if (warning !== undefined) confirm(`${warning} That cannot be undone.`);
        await call(`${path}/${name}`, isUnset ? { method: 'DELETE' } : { method: 'POST', body });
        await refresh();
        return `${name} is saved and in effect.`;
      }}
    >
      {parts === undefined ? (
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
    </FormDialog>
  );
}

function Levels({ policy, level }: Pick<PolicyDialogProps, 'policy' | 'level'>) {
  const levels = level === 'topic' ? (['topic', 'namespace', 'broker'] as const) : (['namespace', 'broker'] as const);
  return (
    <dl className="facts">
      {levels.map((each) => (
        <div key={each}>
          <dt>{each === level ? `Set on this ${each}` : `Set on its ${each}`}</dt>
          <dd>{policy[each] === undefined ? 'nothing' : <code>{JSON.stringify(policy[each])}</code>}</dd>
        </div>
      ))}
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
