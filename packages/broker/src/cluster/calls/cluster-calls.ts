import type { TopicName } from '@daybook/proto';
import { DaybookError, forEachOf } from '@daybook/runtime';
import { backoffMs, recentValues, takeTurn, within } from '@daybook/runtime/internal';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { BrokerCalls, TopicCalls } from '../../common/contract/admin-calls.ts';
import type { BrokerCore, Owner } from '../../common/contract/broker.ts';
import type {
  BodyOf,
  Broadcast,
  BrokerOutcome,
  CallRequest,
  Outcome,
  OwnerServices,
  Patience,
  Requester,
  ResultOf,
  TopicRef,
} from '../../common/contract/calls.ts';
import { isChangingHands, topicErrors } from '../../common/contract/errors.ts';
import { isTransactionRefusal } from '../../common/contract/transactions.ts';

export interface ClusterCallsParts extends BrokerContext {
  readonly broker: Pick<BrokerCore, 'brokerId' | 'liveBrokers' | 'owner'>;
  /** See `PeerServices.call`. */
  send(brokerId: string, request: CallRequest): Promise<unknown>;
  serve(request: CallRequest): Promise<unknown>;
}

interface OwnerCalls {
  call<S extends keyof OwnerServices, N extends keyof OwnerServices[S]>(
    service: S,
    name: N,
    body: BodyOf<OwnerServices[S][N]>,
  ): Promise<ResultOf<OwnerServices[S][N]>>;
}

interface PartitionCalls {
  call<N extends keyof TopicCalls>(name: N, bodyFor: (partition: TopicName) => BodyOf<TopicCalls[N]>): Promise<Outcome<ResultOf<TopicCalls[N]>>[]>;
}

interface BroadcastCalls {
  call<N extends keyof BrokerCalls>(name: N, body: BodyOf<BrokerCalls[N]>): Promise<BrokerOutcome<ResultOf<BrokerCalls[N]>>[]>;
}

type UncheckedRequest = Omit<CallRequest, 'name' | 'body'> & { readonly name: PropertyKey; readonly body: unknown };

const patienceDefaultMs = 20_000;
const lookupWaitMs = 250;
const ownersMax = 10_000;
const partitionsAtOnceMax = 32;
/** A loaded partition responds without I/O, so nothing else would let the event loop turn. */
const partitionCpuMs = 0.1;
const broadcastsMax = 3;

/** Routes every typed call between brokers, and retries while a topic moves. */
export class ClusterCalls {
  readonly #parts: ClusterCallsParts;
  readonly #owners = recentValues<Owner>(ownersMax);

  constructor(parts: ClusterCallsParts) {
    this.#parts = parts;
  }

  at(topic: TopicRef, { caller }: Requester = {}, { patienceMs = patienceDefaultMs }: Patience = {}): OwnerCalls {
    return { call: (service, name, body) => this.#atOwner(topic, { service, name, body, caller }, patienceMs) };
  }

  /** The outcomes are in the order of `partitions`. */
  atEach(partitions: readonly TopicRef[], requester?: Requester, options?: Patience): PartitionCalls {
    return {
      call: async (name, bodyFor) => {
        const outcomes: Outcome<ResultOf<TopicCalls[typeof name]>>[] = [];
        let patience = options;
        await forEachOf(partitions.entries(), partitionsAtOnceMax, async ([index, partition]) => {
          await takeTurn(this.#parts.clock, partition.name.tenant, partitionCpuMs);
          const outcome = await outcomeOf(this.at(partition, requester, patience).call('topic', name, bodyFor(partition.name)));
          // Once one partition has been waited for in vain, the others get a single attempt.
          if ('error' in outcome && isChangingHands(outcome.error)) patience = { patienceMs: 0 };
          outcomes[index] = outcome;
        });
        return outcomes;
      },
    };
  }

  /** Starts over if a broker leaves the cluster instead of responding, because others then have its topics. */
  everywhere({ caller }: Requester = {}, { timeoutMs, brokerIds }: Broadcast = {}): BroadcastCalls {
    const { broker, clock } = this.#parts;
    return {
      call: async (name, body) => {
        const callAt = async (brokerId: string): Promise<BrokerOutcome<ResultOf<BrokerCalls[typeof name]>>> => {
          const isSelf = brokerId === broker.brokerId;
          const call = this.#deliver<ResultOf<BrokerCalls[typeof name]>>({ brokerId, isSelf }, { service: 'broker', name, body, topic: '', caller });
          const late = (): Error => new Error(`it has not responded within ${Number(timeoutMs) / 1000} s`);
          return { brokerId, ...(await outcomeOf(timeoutMs === undefined || isSelf ? call : within(clock, timeoutMs, call, late))) };
        };
        if (brokerIds !== undefined) return Promise.all(brokerIds.map(callAt));
        for (let count = 1; ; count++) {
          const outcomes = await Promise.all(Array.from(new Set([broker.brokerId, ...(await broker.liveBrokers())]), callAt));
          const failed = outcomes.filter((outcome) => 'error' in outcome);
          if (failed.length === 0 || count === broadcastsMax) return outcomes;
          const live = await broker.liveBrokers();
          if (failed.every(({ brokerId }) => live.includes(brokerId))) return outcomes;
        }
      },
    };
  }

  /** The receiving end. */
  serve(request: CallRequest): Promise<unknown> {
    return this.#parts.serve(request);
  }

  async #atOwner<T>(topic: TopicRef, call: Omit<UncheckedRequest, 'topic' | 'incarnation'>, patienceMs: number): Promise<T> {
    const { clock, stop } = this.#parts;
    const request = { ...call, topic: topic.name.full, incarnation: topic.incarnation };
    const mayRetry = call.service === 'topic' ? isChangingHands : isTransient;
    const deadlineMs = clock.monoMs() + patienceMs;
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

  /** The types of the calls tie each service and name to their body and result. */
  async #deliver<T>({ isSelf, brokerId }: Owner, request: UncheckedRequest): Promise<T> {
    return (isSelf ? this.serve(request as CallRequest) : this.#parts.send(brokerId, request as CallRequest)) as Promise<T>;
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

function outcomeOf<T>(call: Promise<T>): Promise<Outcome<T>> {
  return call.then(
    (result) => ({ result }),
    (error: unknown) => ({ error }),
  );
}

/** Status 503 means that another broker cannot be reached. */
export function isTransient(error: unknown): boolean {
  if (!(error instanceof DaybookError)) return (error as { status?: number }).status === 503;
  return error.retry !== 'never' && !isTransactionRefusal(error) && !topicErrors.UPGRADE_PENDING.is(error);
}
