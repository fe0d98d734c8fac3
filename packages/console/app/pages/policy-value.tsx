import type { ReactElement } from 'react';
import type { ExplainedPolicy } from '../../src/answers.ts';
import { type Quotas, quotaKinds } from '../../src/form-values.ts';
import { bytes, duration } from '../ui/format.ts';

export const quotaPolicy = 'backlogQuotaMap';

export const quotaActions = {
  producer_request_hold: 'producers wait',
  producer_exception: 'producers get errors',
  consumer_backlog_eviction: 'discard the oldest',
};

export function exceptionsOf({ partitions }: ExplainedPolicy): [partition: string, value: unknown][] {
  return Object.entries(partitions ?? {});
}

/** A value for people: an object as its parts. */
export function PolicyValue({ name: policy, value }: { name: string; value: unknown }): ReactElement {
  if (value === undefined || value === null) return <span className="muted">not set</span>;
  if (typeof value !== 'object') return <code>{String(value)}</code>;
  if (Array.isArray(value)) return value.length === 0 ? <span className="muted">not set</span> : <code>{value.join(', ')}</code>;
  return (
    <ul className="value">
      {(policy === quotaPolicy ? quotaPartsOf(value) : partsOf(value)).map(([name, part]) => (
        <li key={name}>
          {name} <code>{part}</code>
        </li>
      ))}
    </ul>
  );
}

function partsOf(value: object, before = ''): [name: string, value: string][] {
  return Object.entries(value).flatMap(([name, part]) =>
    typeof part === 'object' && part !== null ? partsOf(part, `${before}${name}.`) : [[`${before}${name}`, String(part)] as [string, string]],
  );
}

function quotaPartsOf(quotas: Quotas): [name: string, value: string][] {
  return quotaKinds.flatMap(({ type, field, title }): [string, string][] => {
    const quota = quotas[type];
    if (quota === undefined) return [];
    const limit = quota[field];
    const isSize = field === 'limitSize';
    if (isSize ? limit < 0 : limit <= 0) return [[title, 'no limit']];
    return [[title, `${isSize ? bytes(limit) : duration(limit * 1000)}, then ${quotaActions[quota.policy as keyof typeof quotaActions]}`]];
  });
}
