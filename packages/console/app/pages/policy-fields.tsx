import type { ReactNode } from 'react';
import type { ExplainedPolicy } from '../../src/answers.ts';
import { type Quotas, quotaKinds } from '../../src/form-values.ts';
import { choicesOf, isList } from '../../src/policy-values.ts';
import { Field } from '../ui/form-dialog.tsx';
import { quotaActions, quotaPolicy } from './policy-value.tsx';

/** The fields of a policy's form, as the broker describes its value. `own` is what this level sets. */
export function PolicyFields({ policy: { name, accepts = '', parts, value }, own }: { policy: ExplainedPolicy; own: unknown }): ReactNode {
  const begin = own ?? value;
  if (name === quotaPolicy) return <QuotaFields own={(own ?? {}) as Quotas} />;
  if (isList(accepts)) return <ListField accepts={accepts} items={(begin ?? []) as string[]} />;
  if (parts === undefined) return <ScalarField name="value" label="Value" accepts={accepts} value={begin} />;
  return Object.entries(parts).map(([part, { accepts: words, default: unset }]) => (
    <ScalarField
      key={part}
      name={part}
      label={part}
      accepts={words}
      value={(begin as Record<string, unknown> | undefined)?.[part] ?? unset}
      isOptional={unset === undefined}
    />
  ));
}

interface ScalarFieldProps {
  name: string;
  label: string;
  accepts: string;
  value: unknown;
  isOptional?: boolean;
}

function ScalarField({ name, label, accepts, value, isOptional = false }: ScalarFieldProps): ReactNode {
  const choices = choicesOf(accepts);
  // The broker keeps the quotes around the name of an anti-affinity group.
  const text = String(value ?? '').replace(/^"(.*)"$/, '$1');
  if (choices === undefined)
    return (
      <Field label={label} hint={isOptional ? `${accepts}, or empty` : accepts}>
        <input name={name} defaultValue={text} autoComplete="off" spellCheck={false} />
      </Field>
    );
  return (
    <Field label={label}>
      <select name={name} defaultValue={text}>
        {isOptional && <option value="">not set</option>}
        {choices.map((word) => (
          <option key={word}>{word}</option>
        ))}
      </select>
    </Field>
  );
}

function ListField({ accepts, items }: { accepts: string; items: readonly string[] }): ReactNode {
  const choices = choicesOf(accepts);
  if (choices === undefined)
    return (
      <Field label="Value" hint="one per line">
        <textarea name="value" rows={3} spellCheck={false} defaultValue={items.join('\n')} />
      </Field>
    );
  return (
    <fieldset className="choices">
      <legend>Value</legend>
      {choices.map((word) => (
        <label key={word} className="check">
          <input type="checkbox" name="value" value={word} defaultChecked={items.includes(word)} /> {word}
        </label>
      ))}
    </fieldset>
  );
}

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
