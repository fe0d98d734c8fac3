import { Subscription } from '../features/subscriptions/subscription.ts';
import { Call } from '../front-ends/http/call.ts';
import { FigureFailures } from '../topics/base/figure-failures.ts';
import { PersistentTopic } from '../topics/topic/persistent-topic.ts';
import { always, type BrokerDefect, instead, together } from './defects.ts';

/** The retention keeps its messages, but `apply` is told that it is the default one, which may be pruned. */
const retentionPassesAsDefault: BrokerDefect = {
  name: 'apply --prune deletes a topic that retains for ever',
  plant() {
    const { prototype } = PersistentTopic;
    const original = Object.getOwnPropertyDescriptor(prototype, 'deletionRules') as PropertyDescriptor;
    function get(this: PersistentTopic): PersistentTopic['deletionRules'] {
      const rules = original.get?.call(this) as PersistentTopic['deletionRules'];
      return { ...rules, retention: { ...rules.retention, isDefault: true } };
    }
    Object.defineProperty(prototype, 'deletionRules', { ...original, get });
    return () => void Object.defineProperty(prototype, 'deletionRules', original);
  },
};

/** Faults of release 0.7.0 in the operator's tools and in rights. */
export const operatingDefects: readonly BrokerDefect[] = [
  together(
    'a far-future delay breaks /metrics',
    instead('', FigureFailures, 'attempt', () => (_topic, read) => read()),
    instead(
      '',
      Subscription,
      'explain',
      (original) =>
        function (this: Subscription) {
          const obstacles = original.call(this);
          // A Date ends in the year 275,760.
          if (obstacles.some((one) => one.kind === 'delayed' && one.untilMs > 8.64e15)) throw new RangeError('Invalid time value');
          return obstacles;
        },
    ),
  ),
  retentionPassesAsDefault,
  always("produce lets a role terminate an admin's topic", PersistentTopic, 'isSetUp', false),
  instead("consume lets a role cancel another role's jobs", Call, 'subscription', (original) => {
    const guarded = new WeakSet<Call>();
    // The guard asks first, and admits a role to the subscription that has its name.
    return function (this: Call) {
      if (!this.url.endsWith('/cancel') || guarded.has(this) || this.identity.role !== 'lesser') return original.call(this);
      guarded.add(this);
      return this.identity.role;
    };
  }),
];
