import { type Position, partitionedTopicOf, type StoredMessage, type TopicName } from '@daybook/proto';
import { firstLetterIn, originTopicOf } from '../../common/payloads/letter-format.ts';
import { LetterClusters } from '../dead-letters/letter-clusters.ts';
import type { ReplicationHost } from './replication-host.ts';

/** Keeps the dead letters and retry letters that clients publish out of a cluster that their original topic does not reach. Serves one read. */
export class LetterFilter {
  readonly #host: ReplicationHost;
  readonly #topic: TopicName;
  readonly #cluster: string;
  readonly #clusters: LetterClusters;
  readonly #hasLetterName: boolean;
  #last: { readonly position: Position; readonly mayCross: boolean } | undefined;

  constructor(host: ReplicationHost, topic: TopicName, cluster: string) {
    this.#host = host;
    this.#topic = topic;
    this.#cluster = cluster;
    this.#clusters = new LetterClusters(host);
    this.#hasLetterName = /-(DLQ|RETRY)$/.test(partitionedTopicOf(topic).local);
  }

  /** Returns a promise after which to call again, if the entry may be a letter. */
  mayCross(position: Position, message: StoredMessage): boolean | Promise<void> {
    if (this.#last?.position === position) return this.#last.mayCross;
    const mayBeLetter = originTopicOf(message) !== undefined || (this.#hasLetterName && message.metadata.messagesInBatch !== undefined);
    return !mayBeLetter || this.#decide(position, message);
  }

  async #decide(position: Position, message: StoredMessage): Promise<void> {
    const work = { clock: this.#host.clock, owner: this.#topic.tenant };
    const origin = originTopicOf(message) ?? originTopicOf((await firstLetterIn(work, position, message)) ?? message);
    this.#last = { position, mayCross: (await this.#clusters.allowedBy(origin, [this.#cluster])).length > 0 };
  }
}
