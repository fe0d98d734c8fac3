import type { Command, TopicName } from '@daybook/proto';
import { partitionedTopicOf } from '@daybook/proto';
import type { Peer } from './peer.ts';

/** Below the client's default timeouts of 30 s. */
const waitMsMax = 25_000;
const pollMs = 50;
const withheldMax = 10_000;

/**
 * Waits until the layout has replaced a terminated segment. Pulsar's client fails its sends about 4 s after it learns of the
 * termination, and a split or merge takes longer if a broker or ZooKeeper fails meanwhile. Never rejects.
 */
export async function untilReplaced({ parts: { broker, clock } }: Peer, segment: TopicName, isAbandoned: () => boolean): Promise<void> {
  if (segment.partition === undefined) return;
  const isActive = (): Promise<boolean | undefined> =>
    broker.partitionedTopics.recent(partitionedTopicOf(segment)).then(
      (topic) =>
        !topic?.layout?.isTerminated && topic?.layout?.segments.some(({ segmentId, state }) => segmentId === segment.partition && state === 'ACTIVE'),
      () => true,
    );
  const endMs = clock.monoMs() + waitMsMax;
  while (!isAbandoned() && clock.monoMs() < endMs && (await isActive())) await clock.sleep(pollMs);
}

/** Withholds the errors of a producer's sends to a sealed segment until {@link release}, or until there are too many. */
export class SealedSends {
  readonly #peer: Peer;
  #withheld: Command<'SEND_ERROR'>[] | undefined = [];

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  refuse(response: Command<'SEND_ERROR'>): void {
    if (this.#withheld === undefined) this.#peer.send('SEND_ERROR', response);
    else if (this.#withheld.push(response) >= withheldMax) this.release();
  }

  /** Call before any other response to a send, to keep their order. */
  flush(): void {
    for (const response of this.#withheld?.splice(0) ?? []) this.#peer.send('SEND_ERROR', response);
  }

  release(): void {
    this.flush();
    this.#withheld = undefined;
  }
}
