import type { Clock } from '@daybook/runtime';
import { directoryErrors } from '../policies/errors.ts';
import type { StoredRecords } from '../policies/named-records.ts';

/** A namespace isolation policy, as Pulsar has them. */
export interface IsolationRule {
  readonly namespaces: readonly RegExp[];
  readonly primary: readonly RegExp[];
  readonly secondary: readonly RegExp[];
  /** With fewer primary brokers up than this, the secondary ones serve, too. */
  readonly primaryCountMin: number;
}

/** Out of its record; `DIRECTORY_INVALID`. */
export function isolationRule(record: Readonly<Record<string, unknown>>): IsolationRule {
  const policy = record.auto_failover_policy as { parameters?: { min_limit?: unknown } } | null | undefined;
  const primaryCountMin = Number(policy?.parameters?.min_limit ?? 1);
  if (!Number.isInteger(primaryCountMin) || primaryCountMin < 0) throw directoryErrors.INVALID('min_limit must be a number of brokers');
  return {
    namespaces: expressions(record.namespaces),
    primary: expressions(record.primary),
    secondary: expressions(record.secondary),
    primaryCountMin,
  };
}

/** Of one expression. As long as names may be; much longer ones take seconds to compile. */
const charactersMax = 1024;

function expressions(list: unknown): RegExp[] {
  return (Array.isArray(list) ? list : []).map((item) => {
    const text = String(item);
    if (text.length > charactersMax) throw directoryErrors.INVALID(`a regular expression is limited to ${charactersMax} characters`);
    try {
      const expression = new RegExp(`^(?:${text})$`);
      // Some turn out to be none when they are used first: too large, nested too deep.
      expression.test('');
      return expression;
    } catch (cause) {
      throw directoryErrors.INVALID(`"${text}" is not a valid regular expression`, { cause });
    }
  });
}

/**
 * Which of these brokers may serve a namespace. One that no rule names goes to brokers that no rule names as primary; when there is none, to any: a rule for some must not
 * take all others out of service, as it does with Pulsar.
 */
export function brokersAllowed(rules: readonly IsolationRule[], namespaceName: string, brokerIds: readonly string[]): readonly string[] {
  const rule = rules.find(({ namespaces }) => namespaces.some((one) => one.test(namespaceName)));
  if (rule === undefined) {
    const free = brokerIds.filter((id) => !rules.some(({ primary }) => isNamed(id, primary)));
    return free.length > 0 ? free : brokerIds;
  }
  const primary = brokerIds.filter((id) => isNamed(id, rule.primary));
  if (primary.length >= rule.primaryCountMin) return primary;
  return brokerIds.filter((id) => primary.includes(id) || isNamed(id, rule.secondary));
}

/** What the policies, by name, say of one broker, as Pulsar tells it. */
export function isolationOf(brokerName: string, policies: Readonly<Record<string, Readonly<Record<string, unknown>>>>): object {
  const found = { brokerName, namespaceRegex: [] as unknown[], primary: false, isPrimary: false };
  let policyName: string | undefined;
  for (const [name, record] of Object.entries(policies)) {
    const { primary, secondary } = isolationRule(record);
    const isPrimary = isNamed(brokerName, primary);
    if (!isPrimary && !isNamed(brokerName, secondary)) continue;
    policyName = name;
    found.namespaceRegex.push(...((record.namespaces as unknown[] | undefined) ?? []));
    // Pulsar's own clients read the one, those in Go the other.
    found.primary = found.isPrimary = isPrimary;
  }
  return policyName === undefined ? found : { ...found, policyName };
}

/** By `host:port`, or as Pulsar does by the host alone. */
function isNamed(brokerId: string, names: readonly RegExp[]): boolean {
  const host = brokerId.slice(0, brokerId.lastIndexOf(':'));
  return names.some((name) => name.test(brokerId) || name.test(host));
}

/** Whoever looks for the owners of many bundles asks for each of them. */
const rememberedMs = 1_000;

/** The rules of a cluster, as they are stored now. */
export class Isolation {
  readonly #records: Pick<StoredRecords, 'all'>;
  readonly #clock: Pick<Clock, 'monoMs'>;
  #read: { readonly atMs: number; readonly rules: Promise<readonly IsolationRule[]> } | undefined;

  constructor(records: Pick<StoredRecords, 'all'>, clock: Pick<Clock, 'monoMs'>) {
    this.#records = records;
    this.#clock = clock;
  }

  async allowed(namespaceName: string, brokerIds: readonly string[]): Promise<readonly string[]> {
    const nowMs = this.#clock.monoMs();
    if (this.#read === undefined || nowMs - this.#read.atMs >= rememberedMs) {
      const rules = this.#rules();
      rules.catch(() => {
        this.#read = undefined;
      });
      this.#read = { atMs: nowMs, rules };
    }
    return brokersAllowed(await this.#read.rules, namespaceName, brokerIds);
  }

  async #rules(): Promise<readonly IsolationRule[]> {
    return Object.values(await this.#records.all()).flatMap((record) => {
      try {
        return [isolationRule(record)];
      } catch {
        // From before they were checked: it says nothing that could be obeyed.
        return [];
      }
    });
  }
}
