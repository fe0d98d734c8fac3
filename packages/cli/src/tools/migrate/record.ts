import { createHash } from 'node:crypto';
import type { CursorState } from '@daybook/broker/backup';
import type { Position } from '@daybook/proto';
import type { BrokerCalls } from '../backup/broker-calls.ts';

/* The parts of the record are persisted as JSON: docs/internals/migration.md. An intention is stored before it is carried out. */

/** The options of a run that later runs continue with. */
export interface RecordedPlan {
  tenant?: string[] | undefined;
  namespace?: string[] | undefined;
  topic?: string[] | undefined;
  fromServiceUrl?: string | undefined;
  serviceUrl?: string[] | undefined;
  manual?: boolean | undefined;
  overwrite?: boolean | undefined;
  abandonTransactions?: boolean | undefined;
  cutOver?: boolean | undefined;
}

/** A request to the target's admin API. */
export type Request = readonly [method: string, path: string, body?: unknown];

/** The addresses in a cluster record. */
export type ClusterUrls = Partial<Record<'serviceUrl' | 'serviceUrlTls' | 'brokerServiceUrl' | 'brokerServiceUrlTls', string>>;

export interface Subscription extends Pick<CursorState, 'name' | 'properties' | 'notes'> {
  /** The subscription is older than the source's topic, and has acknowledged none of it. */
  readonly isAtStart?: true;
}

interface SourcePart {
  /** The unfinished plans, oldest first. */
  readonly plans?: readonly RecordedPlan[];
  /** The options of a finished run that took its selection from a plan. Repeating that command must not select more. */
  readonly repeated?: RecordedPlan | undefined;
  /** The redirect URLs that the command has stored on the source. */
  readonly urls?: ClusterUrls | undefined;
}

interface SettingsPart {
  /** Digests of the settings that came from the source. These follow its changes. */
  readonly applied?: readonly string[];
  /** The target had it when a cut-over was completed, so its absence means that a user has deleted it. Persistent topics have `end` instead. */
  readonly isHandedOver?: true;
}

interface NamespacePart extends SettingsPart {
  /** The source may forget drained subscriptions and topics now, so their absence no longer means that a user deleted them. */
  readonly isCuttingOver?: true | undefined;
  /** The command has set the source's migration mark, or is about to. */
  readonly isMarked?: true | undefined;
}

interface TopicPart extends SettingsPart {
  /** The command has created the topic on the target, or taken over an empty one. */
  readonly isBegun?: true;
  /** The topic as the target had it before. */
  readonly own?: { readonly requests: readonly Request[]; readonly subscriptions: readonly Subscription[] } | undefined;
  /** Of the source's topic policies, when they were last copied. */
  readonly revision?: string | undefined;
}

export interface LogPart {
  /** The creation time on the source, which distinguishes topics of one name. */
  readonly createdMs?: number | undefined;
  readonly subscriptions?: readonly Subscription[] | undefined;
  /** The copy began during the cut-over, so the source may have deleted drained subscriptions unseen. */
  readonly isLate?: true | undefined;
  /** A partition that the source added during or after the cut-over. It may have lacked the subscriptions of the others for a while. */
  readonly isAdded?: true | undefined;
  /** By its users, and not by the cut-over. */
  readonly isTerminated?: boolean | undefined;
  /** Of a compacted topic: the copy up to `reached` lacks nothing from the ledgers before this one. */
  readonly complete?: { readonly reached: Position; readonly beforeLedgerId: number } | undefined;
  /** The copy was equal to the source up to here before the cut-over began. */
  readonly verified?: Position | undefined;
  /** Gives the topic its settings back after its copy was deleted to start again. */
  readonly restore?: readonly Request[] | undefined;
  /** Of an open topic: the target got every message of the source up to here. */
  readonly end?: Position | undefined;
  /** Of an open topic: the mark-delete position with which each subscription started on the target. */
  readonly marks?: readonly (readonly [subscription: string, mark: Position])[] | undefined;
}

interface Parts {
  source: SourcePart;
  tenant: SettingsPart;
  namespace: NamespacePart;
  topic: TopicPart;
  log: LogPart;
}

type Kind = keyof Parts;

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 16);
const keyOf = (kind: Kind, name: string): string => `${kind}-${digestOf(name)}`;

/** The plan and progress of the migration from one source, in the target's metadata. Concurrent runs change it by compare-and-set. */
export class MigrationRecord {
  readonly #calls: BrokerCalls;
  readonly #path: string;
  readonly #texts: Map<string, string>;

  private constructor(calls: BrokerCalls, path: string, texts: Record<string, string>) {
    this.#calls = calls;
    this.#path = path;
    this.#texts = new Map(Object.entries(texts));
  }

  static async read(calls: BrokerCalls, id: string): Promise<MigrationRecord> {
    const path = `backup/migrations/${id}`;
    return new MigrationRecord(calls, path, await calls.json<Record<string, string>>('GET', path));
  }

  /** As this run last saw it. A missing part is empty. */
  get<K extends Kind>(kind: K, name = ''): Parts[K] {
    return JSON.parse(this.#texts.get(keyOf(kind, name)) || '{"part":{}}').part;
  }

  /** The last `--from-service-url` of an unfinished plan. */
  get sourceServiceUrl(): string | undefined {
    return this.get('source').plans?.findLast(({ fromServiceUrl }) => fromServiceUrl)?.fromServiceUrl;
  }

  names(kind: Kind): string[] {
    return [...this.#texts].flatMap(([key, text]) => (key.startsWith(`${kind}-`) && text !== '' ? (JSON.parse(text).name as string) : []));
  }

  /** Takes in the changes of other runs. */
  async refresh<K extends Kind>(kind: K, name = ''): Promise<Parts[K]> {
    await this.#replace(keyOf(kind, name), '', '');
    return this.get(kind, name);
  }

  /** `change` runs again after a conflict with another run. */
  async update<K extends Kind>(kind: K, name: string, change: (part: Parts[K]) => Parts[K]): Promise<void> {
    for (const key = keyOf(kind, name); ;) {
      const part = change(this.get(kind, name));
      const expected = this.#texts.get(key) ?? '';
      const text = JSON.stringify(part) === '{}' ? '' : JSON.stringify({ name, part });
      if (text === expected || (await this.#replace(key, expected, text)) === text) return;
    }
  }

  set<K extends Kind>(kind: K, name: string, fields: Parts[K]): Promise<void> {
    return this.update(kind, name, (part) => ({ ...part, ...fields }));
  }

  clear(kind: Kind, name: string): Promise<void> {
    return this.update(kind, name, () => ({}));
  }

  async #replace(key: string, expected: string, text: string): Promise<string> {
    const stored = await this.#calls.json<string>('PUT', `${this.#path}/${key}`, { expected, text });
    this.#texts.set(key, stored);
    return stored;
  }
}
