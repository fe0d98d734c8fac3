import type { Clock, Logger } from '@daybook/runtime';
import { printable } from '@daybook/runtime/text';
import { type Attempt, type AuditTarget, refusedRoleOf } from '../../common/contract/audit.ts';
import { quotaNamedBy } from '../../common/contract/quotas.ts';
import { FloodLimit } from './flood-limit.ts';

const protocolNames = { rest: 'REST', websocket: 'WebSocket', binary: 'the binary protocol' } as const;
const valueLengthMax = 2048;
/** A target cannot have these names: they belong to the entry or to the logger. */
const reserved = new Set('time level component text error role address protocol action outcome code quota through peer suppressed'.split(' '));

/** Matches by words, so that new limits and quotas are recorded too. The last line has the binary protocol's own codes. */
const refusalCodes = new RegExp(
  [
    '^(AUTH|ACCESS)_|TOO_(MANY|LARGE|LONG|DEEP|OFTEN|COSTLY)|QUOTA|LIMIT|NOT_OWNER|CLUSTER_NOT_ALLOWED',
    '(ENCRYPTION|SCHEMA)_REQUIRED|(TYPE|UPDATES)_DISABLED|SYSTEM_TOPIC|NOT_CREATED|SUBSCRIPTION_REFUSED|PARTITIONS_INVALID|SCHEMA_INCOMPATIBLE',
    '^(Authorization|NotAllowed)Error$|QuotaExceeded',
  ].join('|'),
);
const refusalStatuses: readonly unknown[] = [401, 403, 413, 429];

/** Writes who changed what, and who was refused, to the broker's log. See "Audit log" in docs/security.md. */
export class AuditLog {
  readonly #logger: Logger;
  readonly #floods: FloodLimit;

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#logger = logger.child({ component: 'audit' });
    this.#floods = new FloodLimit(clock, (summary) => this.#logger.info(summary, 'entries suppressed'));
  }

  /** Never suppressed. */
  changed(attempt: Attempt): void {
    this.#writeChange(attempt);
  }

  /** A change that a request caused without asking for it, such as a producer's new topic. Never suppressed. */
  created(attempt: Attempt): void {
    this.#writeChange(attempt, 'created automatically');
  }

  /** Records the error if it is a refusal: of credentials, of a permission, or by a limit or policy. */
  refused(attempt: Attempt, error: unknown): void {
    if (isRefusal(error)) this.failed(attempt, error);
  }

  /** Records any error of a change, which may have taken effect in part. */
  failed(attempt: Attempt, error: unknown): void {
    const named = { ...attempt, caller: { ...attempt.caller, role: attempt.caller.role ?? refusedRoleOf(error) } };
    const result = { outcome: isRefusal(error) ? 'refused' : 'failed', code: codeOf(error) };
    if (this.#admits(named, result)) this.#write(named, { ...result, quota: quotaNamedBy(error) });
  }

  /** Records the outcome of a change, and passes it on. */
  async change<T>(attempt: Attempt, work: Promise<T>): Promise<T> {
    const result = await work.catch((error: unknown) => {
      this.failed(attempt, error);
      throw error;
    });
    this.changed(attempt);
    return result;
  }

  /** Writes the pending summaries. */
  close(): void {
    this.#floods.flush();
  }

  /** An application's users are not trusted with the log's disk, so their changes are limited like refusals. */
  #writeChange(attempt: Attempt, text?: string): void {
    const result = { outcome: 'changed' };
    if (attempt.caller.user === undefined || this.#admits(attempt, result)) this.#write(attempt, result, text);
  }

  #admits({ caller, action, target = {} }: Attempt, result: { outcome: string; code?: string }): boolean {
    const source = { role: caller.role && printable(caller.role), protocol: caller.protocol, ...result };
    const subject = `${action}:${target.path ?? target.topic ?? target.namespace ?? ''}`;
    return this.#floods.admits(source, harmless(caller.address.replace(/:\d+$/, '')), harmless(subject));
  }

  #write({ caller, action, target = {} }: Attempt, result: { outcome: string; code?: string; quota?: string | undefined }, text?: string): void {
    const { role, address, protocol, through, peer } = caller;
    const fields = {
      role: role && printable(role),
      ...harmlessValues({ address, protocol, [protocol === 'rest' && text === undefined ? 'method' : 'action']: action, ...result, through, peer }),
      ...harmlessValues(Object.fromEntries(Object.entries(target).filter(([name]) => !reserved.has(name) && name !== 'method'))),
    };
    this.#logger.info(fields, text ?? `${result.outcome}${protocol === undefined ? '' : ` over ${protocolNames[protocol]}`}`);
  }
}

function codeOf(error: unknown): string {
  const code = (error as { code?: unknown } | undefined)?.code;
  return typeof code === 'string' ? code : 'UNEXPECTED';
}

function isRefusal(error: unknown): boolean {
  return refusalCodes.test(codeOf(error)) || refusalStatuses.includes((error as { status?: unknown } | undefined)?.status);
}

function harmlessValues(fields: AuditTarget): AuditTarget {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given.map(([name, value]) => [name, typeof value === 'string' ? harmless(value) : value]));
}

/** Removes tokens, and percent-encodes whatever could pass for another field or entry, even to `grep`. */
function harmless(text: string): string {
  return text
    .slice(0, valueLengthMax)
    .replaceAll(/eyJ[\w-]{10,}(\.[\w-]*)*/g, (found, parts) => (parts === undefined ? found : '***'))
    .replaceAll(/[\s"=\\\p{C}]/gu, (character) => Buffer.from(character).toString('hex').toUpperCase().replaceAll(/../g, '%$&'));
}
