import { paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { copyLabel, copyRecordPath, decodeCopy, type RevocationCopy, tokensScope } from '../../cluster/auth/revocation-copies.ts';
import { usersIn } from '../../cluster/auth/revoked-users.ts';
import { changeRecord, encodeRecord, readRecord } from '../../cluster/policies/records.ts';
import type { Issuers } from '../../common/contract/broker.ts';
import type { FoundLedger, LedgerActions, SurveyedLedger } from './ledger-actions.ts';
import { entriesCountOf, surveyAll } from './reconcile-log.ts';
import { revokeRights } from './reconcile-rights.ts';

/** Undefined unless the ledger is a copy of revocations. */
export function scopeOfCopy({ record }: FoundLedger): string | undefined {
  const label = record.customMetadata.get(copyLabel);
  return label && Buffer.from(label).toString();
}

/** Repeats the revocations of each scope's newest copy. It lifts none. */
export async function reconcileRevocations(run: LedgerActions, ledgers: readonly FoundLedger[]): Promise<void> {
  const newest = new Map<string, { readonly ledgerId: number; readonly copy: RevocationCopy }>();
  const note = (ledgerId: number, payload: Uint8Array | undefined): boolean => {
    const copy = payload && decodeCopy(payload);
    if (copy !== undefined && ledgerId >= (newest.get(copy.revocationsOf)?.ledgerId ?? 0)) newest.set(copy.revocationsOf, { ledgerId, copy });
    return copy !== undefined;
  };
  // Without a record, an old ledger was deleted before the metadata was copied.
  const current = ledgers.filter(({ ledgerId, version }) => version !== undefined || ledgerId >= run.firstPendingId);
  const surveyed = await surveyAll(run, current);
  for (const { ledgerId, survey } of surveyed)
    if (ledgerId >= run.firstPendingId && !note(ledgerId, (await survey.read(0))?.payload) && survey.heldCount > 0)
      run.result.unchecked.push({ ledgerId, log: undefined, why: 'it is an unreadable copy of revocations: repeat the latest ones' });
  // The bookies copy a record a moment after its ledger is created.
  for (const { ledgerId, log } of run.result.unattached) if (log === undefined) note(ledgerId, await run.readFirst(ledgerId as LedgerId));
  for (const [scope, { ledgerId, copy }] of newest) {
    await (scope === tokensScope ? revokeTokens(run, copy.tokens ?? {}) : revokeUsers(run, scope, copy.users ?? []));
    // A copy that may be older than the metadata would lack the issuers and rights that were added in between.
    if (copy.issuers !== undefined && ledgerId >= run.firstNewId) await removeIssuers(run, scope, copy.issuers);
    if (copy.rights !== undefined && ledgerId >= run.firstNewId) await revokeRights(run, scope, copy.rights);
  }
  await listCopies(run, surveyed, newest.keys());
}

/** Each scope's record gets its ledgers and no digest, so a broker writes a new copy and deletes these. */
async function listCopies(run: LedgerActions, ledgers: readonly SurveyedLedger[], scopes: Iterable<string>): Promise<void> {
  const ids = new Map<string, LedgerId[]>(Array.from(scopes, (scope) => [scope, []]));
  for (const ledger of ledgers) {
    const scope = scopeOfCopy(ledger) as string;
    const isComplete = entriesCountOf(ledger) > 0;
    await (isComplete ? run.keep(ledger, ledger.survey) : run.forget(ledger));
    ids.set(scope, [...(ids.get(scope) ?? []), ...(isComplete ? [ledger.ledgerId] : [])]);
  }
  for (const [scope, ledgerIds] of ids)
    if (await run.beforeWrite()) await run.store.put(copyRecordPath(scope), encodeRecord({ scope, ledgerIds }), 'any');
}

async function revokeTokens(run: LedgerActions, tokens: Readonly<Record<string, number>>): Promise<void> {
  const known = (await readRecord(run.store, paths.revokedTokens))?.record ?? {};
  const lost = Object.entries(tokens).filter(([id, expiresAtS]) => !Object.hasOwn(known, id) || Number(known[id]) < expiresAtS);
  // The empty id stands for the entries that were dropped.
  for (const [id] of lost) if (id !== '') run.result.revocations.push(`token ${id}`);
  if (lost.length > 0 && (await run.beforeWrite()))
    await changeRecord(run.store, paths.revokedTokens, (record) => ({ ...record, ...Object.fromEntries(lost) }), {});
}

async function revokeUsers(run: LedgerActions, tenant: string, users: readonly string[]): Promise<void> {
  const path = paths.revokedUsers(tenant);
  const known = new Set(usersIn((await readRecord(run.store, path))?.record));
  const lost = users.filter((user) => !known.has(user));
  for (const [user, topic = tenant] of lost.map((entry) => entry.split('\0')))
    run.result.revocations.push(`user ${JSON.stringify(user)} of ${topic}`);
  if (lost.length > 0 && (await run.beforeWrite())) await changeRecord(run.store, path, () => ({ users: [...known, ...lost] }), {});
}

async function removeIssuers(run: LedgerActions, tenant: string, current: Issuers): Promise<void> {
  const path = paths.tenant(tenant);
  const known = Object.entries(((await readRecord(run.store, path))?.record.issuers ?? {}) as Issuers);
  const kept = known.filter(([name, key]) => current[name] === key);
  for (const one of known) if (!kept.includes(one)) run.result.revocations.push(`issuer ${one[0]} of ${tenant}`);
  if (kept.length < known.length && (await run.beforeWrite()))
    await changeRecord(run.store, path, (record) => ({ ...record, issuers: Object.fromEntries(kept) }));
}
