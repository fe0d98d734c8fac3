import { below } from '@daybook/runtime';
import { SimRandom } from '@daybook/runtime/sim';

/* Programs for one topic. Every sequence of steps is valid: a step that does not apply to the current state is skipped. */

export const shapes = ['plain', 'partitioned', 'scalable'] as const;
export type Shape = (typeof shapes)[number];

export type SubscriptionType = 'Exclusive' | 'Failover' | 'Shared' | 'Key_Shared';
export type Start = 'earliest' | 'latest';

/** Each limit in time is longer than one `advance` and shorter than two, except that subscriptions expire within one. */
export interface Settings {
  readonly retention?: 'limited' | 'unlimited' | undefined;
  readonly expiry?: 'ttl' | 'backlogQuota' | undefined;
  readonly hasSubscriptionExpiry?: boolean | undefined;
  /** Messages are kept for compaction from the first one on. */
  readonly isCompacted?: boolean | undefined;
  readonly hasExclusiveProducer?: boolean | undefined;
}

export interface Publish {
  readonly key: string;
  readonly kind?: 'tombstone' | 'delayed' | undefined;
}

/** What a user must not notice. `pick` chooses among the possible segments, brokers or messages, here and below. */
export interface Change {
  readonly op: 'split' | 'merge' | 'convert' | 'unload' | 'kill' | 'offload' | 'trim';
  readonly pick: number;
}

export type Step =
  | Change
  | {
      readonly op: 'publish';
      readonly messages: readonly Publish[];
      readonly via?: 'rest' | 'commit' | 'abort' | undefined;
      readonly during?: Change | undefined;
    }
  | { readonly op: 'create'; readonly name: string; readonly start: Start }
  | {
      readonly op: 'connect';
      readonly name: string;
      readonly start: Start;
      readonly type: SubscriptionType;
      readonly via?: 'list' | 'pattern' | undefined;
      readonly isPair?: boolean | undefined;
    }
  | {
      readonly op: 'receive';
      readonly name: string;
      readonly acks?: 'each' | 'alternate' | 'cumulative' | 'commit' | undefined;
      readonly pick: number;
    }
  | { readonly op: 'seek'; readonly name: string; readonly to: Start | 'time' | 'message'; readonly pick: number; readonly via?: 'rest' | undefined }
  | { readonly op: 'unsubscribe'; readonly name: string; readonly via?: 'rest' | undefined }
  | { readonly op: 'disconnect' | 'skip' | 'deadLetter'; readonly name: string }
  | { readonly op: 'openReader'; readonly start: Start }
  | { readonly op: 'read' | 'openTable' | 'loadTable' | 'loadCompacted' | 'compact' | 'advance' | 'fillQuota' | 'rivalProducer' | 'terminate' };

export interface Program extends Settings {
  readonly steps: readonly Step[];
}

const stepsCount = 24;
const keys = [...'abcdefgh'];

export function generate(seed: number): Program {
  const random = new SimRandom(seed);
  const oneOf = <const T>(...choices: T[]): T => choices[below(random, choices.length)] as T;
  const rarely = <const T>(oneIn: number, ...choices: T[]): T | undefined => (below(random, oneIn) === 0 ? oneOf(...choices) : undefined);
  const pick = (): number => below(random, 100);
  const name = (): string => oneOf('s', 's', 't');
  const start = (): Start => oneOf('earliest', 'earliest', 'latest');
  const change = (): Change => ({
    op: rarely(12, 'kill') ?? oneOf('split', 'split', 'split', 'merge', 'merge', 'convert', 'unload', 'offload', 'trim'),
    pick: pick(),
  });
  // A delayed message ends an Exclusive or Failover consumer of the client library.
  const hasDelays = seed % 3 === 0;
  const message = (): Publish => ({ key: oneOf(...keys), kind: rarely(5, 'tombstone', 'tombstone', hasDelays ? 'delayed' : undefined) });
  const type = (): SubscriptionType => (hasDelays ? oneOf('Shared', 'Key_Shared') : oneOf('Exclusive', 'Failover', 'Shared', 'Key_Shared'));
  const always: [weight: number, make: () => Step][] = [
    [
      10,
      () => ({
        op: 'publish',
        messages: Array.from({ length: 1 + below(random, 8) }, message),
        via: rarely(3, 'rest', 'commit', 'abort'),
        during: rarely(4, change()),
      }),
    ],
    [7, change],
    [5, () => ({ op: 'connect', name: name(), start: start(), type: type(), via: rarely(4, 'list', 'pattern'), isPair: rarely(4, true) })],
    [6, () => ({ op: 'receive', name: name(), acks: oneOf('each', 'each', 'alternate', 'cumulative', 'commit', undefined), pick: pick() })],
  ];
  // Each program uses only some features, so that those meet each other more often.
  const features: typeof always = [
    [2, () => ({ op: 'create', name: name(), start: start() })],
    [4, () => ({ op: 'seek', name: name(), to: oneOf('earliest', 'latest', 'time', 'time', 'message'), pick: pick(), via: rarely(2, 'rest') })],
    [2, () => ({ op: 'unsubscribe', name: name(), via: rarely(2, 'rest') })],
    [3, () => ({ op: oneOf('disconnect', 'disconnect', 'skip', 'deadLetter'), name: name() })],
    [3, () => oneOf<Step>({ op: 'openReader', start: start() }, { op: 'read' }, { op: 'openTable' })],
    [6, () => ({ op: oneOf('compact', 'compact', 'loadTable', 'loadCompacted') })],
    [4, () => ({ op: 'advance' })],
    [2, () => ({ op: rarely(6, 'terminate') ?? oneOf('fillQuota', 'rivalProducer') })],
  ];
  const makers = [...always, ...features.filter(() => below(random, 5) < 3)].flatMap(([weight, make]) => Array.from({ length: weight }, () => make));
  return {
    retention: oneOf('unlimited', 'unlimited', 'limited', undefined, undefined),
    expiry: rarely(3, 'ttl', 'backlogQuota'),
    hasSubscriptionExpiry: rarely(3, true),
    isCompacted: rarely(3, true),
    hasExclusiveProducer: rarely(5, true),
    steps: Array.from({ length: stepsCount }, () => oneOf(...makers)()),
  };
}

export function programText({ steps, ...settings }: Program): string {
  return [settings, ...steps].map((line) => JSON.stringify(line)).join('\n');
}

export function parseProgram(text: string): Program {
  const [settings, ...steps] = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  return { ...settings, steps };
}
