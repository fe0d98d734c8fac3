import { hash } from 'node:crypto';
import type { LedgerClient } from '@daybook/ledger';
import { deleteKey, nameOfPart, paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { OneAtATime, within } from '@daybook/runtime/internal';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { Issuers } from '../../common/contract/broker.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { createLabelledLedger } from '../../storage/chain/next-ledger.ts';
import type { LedgerPlace } from '../../storage/managed-ledger-api.ts';
import { changeRecord, createRecord, encodeRecord, readRecord } from '../policies/records.ts';
import { parseRolesScope, type RoleRights, readRights, rolesScope } from '../policies/role-rights.ts';
import { usersIn } from './revoked-users.ts';

/** The label of a copy's ledger. Its value is the scope: a tenant, one of its shards, {@link tokensScope}, or one of `role-rights.ts`. Persisted. */
export const copyLabel = 'daybook/revocations';
/** No tenant has this name. */
export const tokensScope = '*';

/** The only entry of a copy's ledger. Persisted as JSON. */
export interface RevocationCopy {
  /** The scope. It comes first, and identifies a copy whose ledger's record is lost. */
  readonly revocationsOf: string;
  readonly tokens?: Readonly<Record<string, number>>;
  readonly users?: readonly string[];
  /** Those that have not been removed. */
  readonly issuers?: Issuers;
  readonly rights?: RoleRights;
}

/** The ledgers of one scope. Persisted as JSON. */
interface CopyRecord {
  /** Missing in the records of release 0.7.0, whose keys name it. */
  readonly scope?: string;
  readonly ledgerIds?: readonly LedgerId[];
  /** Of the newest copy, once that is complete. */
  readonly digest?: string | undefined;
  /** When a copy of rights first said that its tenant or namespace does not exist. */
  readonly goneAtMs?: number | undefined;
}

export interface RevocationCopiesParts extends BrokerContext {
  readonly ledgers: LedgerClient;
  readonly place: LedgerPlace;
}

/** A revocation is in force without its copy, so its request does not wait long for the bookies. */
const waitMaxMs = 5000;
/** Without a limit, every tenant and namespace that has ever had a grant would leave a ledger. */
const goneKeptMs = 90 * 24 * 3_600_000;

/** A copy of rights outlives its tenant, so its key has a hash in place of the name. */
export function copyRecordPath(scope: string): string {
  return paths.record(paths.revocationCopies, parseRolesScope(scope) === undefined ? scope : `@${hash('sha256', scope).slice(0, 32)}`);
}

/** Keeps the revocations on the bookies too, where a reconciliation finds those that older metadata lacks. */
export class RevocationCopies {
  readonly #parts: RevocationCopiesParts;
  readonly #turns = new OneAtATime();

  constructor(parts: RevocationCopiesParts) {
    this.#parts = parts;
  }

  /** Call before a revocation that leaves no trace in the metadata, so that {@link updateAll} knows its scope. */
  async announce(scope: string): Promise<void> {
    const { store } = this.#parts;
    if ((await store.get(copyRecordPath(scope))) === undefined) await createRecord(store, copyRecordPath(scope), { scope });
  }

  /** Call after a revocation, with its scope unless it was a token's. Never rejects. */
  async update(scope: string = tokensScope): Promise<void> {
    const { clock, logger } = this.#parts;
    const copying = this.#inTurn(scope).catch((error: unknown) => logger.warn({ error }, 'cannot copy a revocation to the bookies: retrying later'));
    await within(clock, waitMaxMs, copying);
  }

  /** Covers failed updates, restored backups and the revocations of earlier releases. */
  async updateAll(): Promise<void> {
    const { store } = this.#parts;
    const scopes = new Set((await store.children(paths.allRevokedUsers)).flatMap((part) => nameOfPart(part) ?? []));
    for (const part of await store.children(paths.revocationCopies)) {
      const found = await readRecord(store, `${paths.revocationCopies}/${part}`);
      const scope = found && ((found.record as CopyRecord).scope ?? nameOfPart(part));
      if (scope !== undefined) scopes.add(scope);
    }
    if ((await store.get(paths.revokedTokens)) !== undefined) scopes.add(tokensScope);
    await attemptEach(scopes, (scope) => this.#inTurn(scope));
  }

  #inTurn(scope: string): Promise<void> {
    return this.#turns.run(scope, () => this.#copy(scope));
  }

  async #copy(scope: string): Promise<void> {
    const { store, ledgers, place, clock } = this.#parts;
    const path = copyRecordPath(scope);
    const known = (await readRecord(store, path))?.record as CopyRecord | undefined;
    if (known === undefined) await createRecord(store, path, { scope });
    const current = await this.#read(scope);
    const roles = parseRolesScope(scope);
    if (roles?.shard !== undefined && isGone(current)) {
      // The copy that says that a namespace is gone covers all of its topics.
      await this.#inTurn(rolesScope(roles.name));
      return this.#remove(scope, known ?? {});
    }
    if (known?.goneAtMs !== undefined && clock.wallMs() > known.goneAtMs + goneKeptMs && isGone(current)) return this.#remove(scope, known);
    if (known?.digest === digestOf(current) && known.ledgerIds?.length === 1) return;
    const change = (next: (record: CopyRecord) => CopyRecord) => changeRecord(store, path, (record) => ({ scope, ...next(record) }), {});
    const writer = await createLabelledLedger(this.#parts, place, copyLabel, scope);
    const { ledgerId } = writer;
    let entry: Buffer;
    try {
      await change(({ ledgerIds = [] }) => ({ ledgerIds: [...ledgerIds, ledgerId] }));
      // It is read after the ledger got its id, so the copy with the highest id has every change that was copied at all.
      entry = await this.#read(scope);
      await writer.append(entry);
    } catch (error) {
      await writer.close().catch(() => undefined);
      await ledgers.delete(ledgerId);
      await change(({ ledgerIds = [] }) => ({ ledgerIds: ledgerIds.filter((id) => id !== ledgerId) }));
      throw error;
    }
    await writer.close();
    const listed = (await readRecord(store, path))?.record as CopyRecord | undefined;
    const older = (listed?.ledgerIds ?? []).filter((id) => id < ledgerId);
    for (const id of older) await ledgers.delete(id);
    await change(({ ledgerIds = [], digest }) => ({
      ledgerIds: ledgerIds.filter((id) => !older.includes(id)),
      digest: ledgerIds.some((id) => id > ledgerId) ? digest : digestOf(entry),
      goneAtMs: isGone(entry) ? Math.floor(clock.wallMs()) : undefined,
    }));
  }

  async #remove(scope: string, { ledgerIds = [] }: CopyRecord): Promise<void> {
    for (const id of ledgerIds) await this.#parts.ledgers.delete(id);
    await deleteKey(this.#parts.store, copyRecordPath(scope));
  }

  async #read(scope: string): Promise<Buffer> {
    const recordAt = async (path: string) => (await readRecord(this.#parts.store, path))?.record;
    const roles = parseRolesScope(scope);
    if (roles !== undefined) return encodeRecord({ revocationsOf: scope, rights: await readRights(this.#parts.store, roles) });
    if (scope === tokensScope) return encodeRecord({ revocationsOf: scope, tokens: (await recordAt(paths.revokedTokens)) ?? {} });
    return encodeRecord({
      revocationsOf: scope,
      users: usersIn(await recordAt(paths.revokedUsers(scope))),
      ...(!scope.includes('#') && { issuers: (await recordAt(paths.tenant(scope)))?.issuers ?? {} }),
    });
  }
}

function isGone(entry: Buffer): boolean {
  const rights = decodeCopy(entry)?.rights;
  return rights !== undefined && rights.incarnation === undefined;
}

function digestOf(entry: Buffer): string {
  return hash('sha256', entry, 'base64');
}

/** Undefined for an entry of another kind. */
export function decodeCopy(payload: Uint8Array): RevocationCopy | undefined {
  const text = Buffer.from(payload).toString();
  return text.startsWith('{"revocationsOf":') ? JSON.parse(text) : undefined;
}
