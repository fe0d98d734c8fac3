import type { ProducerOptions, Schema } from '../base/types.js';
import type { Brokers } from '../sockets/brokers.js';
import type { SendQueue } from './send-queue.js';

/** A shared queue that no producer holds is closed after it has been empty for so long. */
const lingerMs = 5_000;

export interface SharedQueue {
  readonly queue: SendQueue<unknown>;
  /** Counts the producers that the program has kept. */
  hold(change: 1 | -1): void;
  isUsedByOne: boolean;
  /** It was closed for being idle. */
  hasLapsed: boolean;
}

/** By client, then by schema. The client stands for a missing schema. */
const ofClients = new WeakMap<Brokers, WeakMap<object, Map<string, SharedQueue>>>();

/** The queue of the earlier one-line sends with this topic and these options, or else `own`, which later ones then get. */
export function sharedQueue(
  brokers: Brokers,
  own: SendQueue<unknown>,
  { schema, ...options }: ProducerOptions & { schema?: Schema<unknown> },
  mayJoin: boolean,
): SharedQueue {
  const ofSchemas = ofClients.get(brokers) ?? new WeakMap<object, Map<string, SharedQueue>>();
  const queues = ofSchemas.get(schema ?? brokers) ?? new Map<string, SharedQueue>();
  ofClients.set(brokers, ofSchemas.set(schema ?? brokers, queues));
  const key = JSON.stringify([own.topic, options]);
  const earlier = queues.get(key);
  if (mayJoin && earlier?.queue.isOpen) return Object.assign(earlier, { isUsedByOne: false });
  let holdersCount = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const linger = (): void => {
    clearTimeout(timer);
    if (holdersCount > 0) return;
    timer = setTimeout(() => {
      if (!own.isEmpty) return;
      if (queues.get(key) === shared) queues.delete(key);
      shared.hasLapsed = own.isOpen;
      void own.close();
    }, lingerMs);
    (timer as { unref?(): void }).unref?.();
  };
  const hold = (change: number): void => {
    holdersCount += change;
    linger();
  };
  const shared: SharedQueue = { queue: own, hold, isUsedByOne: true, hasLapsed: false };
  // On another connection, later sends could overtake the earlier ones.
  if (!earlier?.queue.isOpen) queues.set(key, shared);
  own.onEmpty = linger;
  linger();
  return shared;
}
