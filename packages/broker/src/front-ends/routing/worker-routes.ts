import { partitionedTopicOf } from '@daybook/proto';
import type { Attempt, WorkerReport } from '../../common/contract/jobs.ts';
import type { ConsumerRoute } from './consumer-route.ts';
import type { MessageSources } from './message-sources.ts';

/** Where a worker says that something is from. A consumer of one topic names no topic. */
export interface Source {
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
}

/** With `from`, it concerns that partition only. */
export interface ClientReport extends WorkerReport<Attempt & Source> {
  readonly from?: Source | undefined;
}

/** A pattern's worker reports for each of its topics. A list of routes is replaced, never changed. */
const indexes = new WeakMap<readonly ConsumerRoute[], Map<string, ConsumerRoute>>();

/** Finds the routes that a worker's reports are for. */
export class WorkerRoutes {
  readonly #all: readonly ConsumerRoute[];
  readonly #sources: MessageSources<ConsumerRoute> | undefined;

  /** `sources` is undefined for a single topic. */
  constructor(all: readonly ConsumerRoute[], sources: MessageSources<ConsumerRoute> | undefined) {
    this.#all = all;
    this.#sources = sources;
  }

  routeOf(attempt: Attempt & Source): ConsumerRoute | undefined {
    return this.#sources?.sourceOf(attempt.ref) ?? this.#named(attempt);
  }

  /** A partition that is not attached yet asks for its jobs when it is. */
  report({ kind, attempts, serial, from }: ClientReport): void {
    if (from !== undefined) {
      this.#named(from)?.report({ kind, attempts, serial });
      return;
    }
    const isForAll = kind === 'leave' || attempts.length === 0;
    const byRoute = new Map<ConsumerRoute | undefined, Attempt[]>(isForAll ? this.#all.map((route) => [route, []]) : []);
    for (const attempt of attempts) {
      const route = this.routeOf(attempt);
      byRoute.getOrInsertComputed(route, () => []).push(attempt);
    }
    for (const [route, own] of byRoute) route?.report({ kind, attempts: own });
  }

  #named({ topic, partition = -1 }: Source): ConsumerRoute | undefined {
    if (this.#sources === undefined) return this.#all[0];
    if (topic === undefined) return this.#all.find((route) => (route.topic.partition ?? -1) === partition);
    const index =
      indexes.get(this.#all) ?? new Map(this.#all.map((route) => [`${route.topic.partition ?? -1} ${partitionedTopicOf(route.topic).full}`, route]));
    indexes.set(this.#all, index);
    return index.get(`${partition} ${topic}`);
  }
}
