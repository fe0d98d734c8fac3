import type { MetadataStore } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { type Clock, DaybookError, forEachOf } from '@daybook/runtime';
import { backoffMs, recentValues, takeTurn, within } from '@daybook/runtime/internal';
import type { BrokerApi, Owner } from '../../common/contract/broker.js';
import type { CallRequest, Cluster, Outcome, Requester, TopicRef } from '../../common/contract/calls.js';
import { isChangingHands, topicErrors } from '../../common/contract/errors.js';
import { isTransactionRefusal } from '../../common/contract/transactions.js';

export interface ClusterCallsParts {
  readonly clock: Clock;
  readonly stop: AbortSignal;
  readonly store: Pick<MetadataStore, 'session'>;
  readonly broker: Pick<BrokerApi, 'brokerId' | 'liveBrokers' | 'owner'>;
  /** Rejects with `TOPIC_UNAVAILABLE` if the request was not sent, and with status 503 if its outcome is unknown. */
  send(brokerId: string, request: CallRequest): Promise<unknown>;
  serve(request: CallRequest): Promise<unknown>;
}

/** How long a call waits for a topic that is changing owners. */
const patienceMs = 20_000;
const lookupWaitMs = 250;
const ownersMax = 10_000;
const partitionsAtOnceMax = 32;
/** A loaded partition responds without I/O, so nothing else would let the event loop turn. */
const partitionCpuMs = 0.1;
const broadcastsMax = 3;

/** Routes every typed call between brokers, and retries while a topic moves. */
export class ClusterCalls implements Cluster {
  readonly #parts: ClusterCallsParts;
  readonly #owners = recentValues<Owner>(ownersMax);

  constructor(parts: ClusterCallsParts) {
    this.#parts = parts;
  }

  at(topic: TopicRef, requester: Requester = {}): ReturnType<Cluster['at']> {
    return { call: (service, name, body) => this.#atOwner(topic, { service, name: name as string, body }, requester, {}) as never };
  }

  atEach(partitions: readonly TopicRef[], requester: Requester = {}): ReturnType<Cluster['atEach']> {
    return {
      call: async (name, bodyFor) => {
        const outcomes: Outcome<never>[] = [];
        // Once one partition has been waited for in vain, the others get a single attempt.
        let isPatient = true;
        await forEachOf(partitions.entries(), partitionsAtOnceMax, async ([index, partition]) => {
          await takeTurn(this.#parts.clock, partition.name.tenant, partitionCpuMs);
          const outcome = await outcomeOf(
            this.#atOwner(partition, { service: 'topic', name, body: bodyFor(partition.name) }, requester, { isPatient }),
          );
          if ('error' in outcome && isChangingHands(outcome.error)) isPatient = false;
          outcomes[index] = outcome;
        });
        return outcomes;
      },
    };
  }

  everywhere(requester: Requester = {}, options?: { readonly timeoutMs: number }): ReturnType<Cluster['everywhere']> {
    const { broker, clock } = this.#parts;
    const callAt = async (brokerId: string, request: CallRequest): Promise<Outcome<never> & { brokerId: string }> => {
      const call = this.#deliver({ brokerId, isSelf: brokerId === broker.brokerId }, request);
      return { brokerId, ...(await outcomeOf(options ? within(clock, options.timeoutMs, call, () => new Error('no response in time')) : call)) };
    };
    return {
      call: async (name, body) => {
        const request = { service: 'broker', name, body, topic: '', caller: requester.caller } as const;
        for (let count = 1; ; count++) {
          const brokerIds = new Set([broker.brokerId, ...(await broker.liveBrokers())]);
          const outcomes = await Promise.all(Array.from(brokerIds, (brokerId) => callAt(brokerId, request)));
          const failed = outcomes.filter((outcome) => 'error' in outcome);
          if (failed.length === 0 || count === broadcastsMax) return outcomes;
          const live = await broker.liveBrokers();
          if (failed.every(({ brokerId }) => live.includes(brokerId))) return outcomes;
        }
      },
    };
  }

  serve(request: CallRequest): Promise<unknown> {
    return this.#parts.serve(request);
  }

  async #atOwner(
    topic: TopicRef,
    call: Pick<CallRequest, 'service' | 'name' | 'body'>,
    requester: Requester,
    { isPatient = true },
  ): Promise<unknown> {
    const { clock, stop } = this.#parts;
    const { service, name, body } = call;
    const request = { service, name, body, topic: topic.name.full, incarnation: topic.incarnation, caller: requester.caller };
    const mayRetry = service === 'topic' ? isChangingHands : isTransient;
    const deadlineMs = clock.monoMs() + (isPatient ? patienceMs : 0);
    for (let attempt = 0; ; attempt++) {
      const delayMs = backoffMs(attempt, 20, 1000);
      try {
        return await this.#deliver(await this.#ownerOf(topic.name), request);
      } catch (error) {
        if (!mayRetry(error) || stop.aborted || clock.monoMs() + delayMs > deadlineMs) throw error;
      }
      await clock.sleep(delayMs);
    }
  }

  async #deliver({ isSelf, brokerId }: Owner, request: CallRequest): Promise<unknown> {
    return isSelf ? this.serve(request) : this.#parts.send(brokerId, request);
  }

  /** Falls back to the last known owner while the metadata store is slow or unreachable. A former owner only refuses the call. */
  async #ownerOf(topic: TopicName): Promise<Owner> {
    const { broker, clock, store } = this.#parts;
    const known = this.#owners.get(topic.full);
    if (known !== undefined && store.session !== 'connected') return known;
    const lookup = broker.owner(topic).then((owner) => {
      this.#owners.set(topic.full, owner);
      return owner;
    });
    return known === undefined ? lookup : ((await within(clock, lookupWaitMs, lookup)) ?? known);
  }
}

function outcomeOf(call: Promise<unknown>): Promise<Outcome<never>> {
  return call.then(
    (result) => ({ result: result as never }),
    (error: unknown) => ({ error }),
  );
}

/** Status 503 means that another broker cannot be reached. */
export function isTransient(error: unknown): boolean {
  if (!(error instanceof DaybookError)) return (error as { status?: number }).status === 503;
  return error.retry !== 'never' && !isTransactionRefusal(error) && !topicErrors.UPGRADE_PENDING.is(error);
}
