import { createHash } from 'node:crypto';
import { stringifyJson } from '@daybook/proto';
import { type Policies, shownPolicies } from '../../../../cluster/policies/namespace-policies.ts';
import { policyTable } from '../../../../cluster/policies/policy-table.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { type Answer, jsonAnswer } from '../../answer.ts';
import type { Call } from '../../call.ts';
import type { RouteContext } from './route-context.ts';

function versionOf(state: unknown): string {
  return `"${createHash('sha256').update(stringifyJson(state)).digest('base64url').slice(0, 22)}"`;
}

/** An answer whose `ETag` lets the caller change `state` only if nobody else has changed it. */
export function versionedAnswer(shown: unknown, state: unknown = shown): Answer {
  const answer = jsonAnswer(shown);
  return { ...answer, headers: { ...answer.headers, etag: versionOf(state) } };
}

/** Call it inside the compare-and-set of a change, with the state that the change replaces. The route must be `isConditional`. */
export function requireVersion({ headers }: Call, state: unknown): void {
  const wanted = headers['if-match']?.trim();
  if (wanted === undefined || wanted === '*') return;
  const version = versionOf(state);
  // A proxy that compresses the answer marks its tag as weak.
  if (!wanted.split(',').some((one) => one.trim().replace(/^W\//, '') === version))
    throw new Refused(412, 'This has been changed elsewhere, so nothing was saved: read it again');
}

/** What the version of a namespace's policies covers. */
export function policyState(namespace: Record<string, unknown>): unknown {
  const shown = shownPolicies(namespace);
  return policyTable.map(({ field }) => shown[field] ?? null);
}

/** Changes a namespace's policies, unless `If-Match` names another version of them. */
export function changeNamespacePolicies({ broker }: RouteContext, call: Call, change: (before: Readonly<Policies>) => Policies): Promise<void> {
  return broker.directory.updateNamespace(call.namespaceName(), (before) => {
    requireVersion(call, policyState(before));
    return change(before);
  });
}
