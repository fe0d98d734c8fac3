import t from 'tap';
import { type BrokerConfig, brokerConfigSchema } from '../../common/config/config.ts';
import { scalingPolicy } from '../../common/config/scaling-policy.ts';
import type { Layout, LayoutChange } from '../../common/contract/scalable-topics.ts';
import { activeSegments, begun, completed, newLayout } from '../../common/rules/segment-layout.ts';
import { decideScaling, type Rates } from './scaling-decision.ts';

const hourMs = 3_600_000;
const changed = (layout: Layout, change: LayoutChange, atMs: number): Layout => completed(begun(layout, change, atMs), atMs);

interface Situation {
  readonly layout?: Layout;
  readonly rates?: Partial<Rates>;
  readonly orderedConsumersCount?: number;
}

/** The kind of change after an hour at these rates, by default of a topic with two segments. */
function decided(config: Partial<BrokerConfig>, { layout = newLayout(2, 0), rates, orderedConsumersCount = 0 }: Situation): string {
  const load = { rates: { MsgRateIn: 0, MsgRateOut: 0, BytesRateIn: 0, BytesRateOut: 0, ...rates }, coldMs: hourMs };
  const loads = new Map(activeSegments(layout).map(({ segmentId }) => [segmentId, load]));
  const policy = scalingPolicy(brokerConfigSchema.parse(config));
  return decideScaling({ layout, policy, loads, orderedConsumersCount, nowMs: hourMs })?.kind ?? 'none';
}

const merged = changed(newLayout(3, 0), { kind: 'merge', segmentIds: [0, 1] }, 0);
const justRebucketed = changed(newLayout(1, 0), { kind: 'rebucket', segmentId: 0, bucketsCount: 8 }, hourMs - 30_000);

const rows: [Partial<BrokerConfig>, Situation, byDefault: string, whenSet: string][] = [
  [{ scalableTopicMinSegments: 2 }, {}, 'merge', 'none'],
  [{ scalableTopicMinSegments: 3 }, {}, 'merge', 'split'],
  [{ scalableTopicMaxDagDepth: 1 }, { layout: merged }, 'merge', 'none'],
  [{ scalableTopicMergeMsgRateOutThreshold: 50 }, { rates: { MsgRateOut: 100 } }, 'merge', 'none'],
  [{ scalableTopicMergeBytesRateInThreshold: 50 }, { rates: { BytesRateIn: 100 } }, 'merge', 'none'],
  [{ scalableTopicMergeBytesRateOutThreshold: 50 }, { rates: { BytesRateOut: 100 } }, 'merge', 'none'],
  [{ scalableTopicSplitMsgRateOutThreshold: 10_000 }, { rates: { MsgRateOut: 20_000 } }, 'none', 'split'],
  [{ scalableTopicSplitBytesRateInThreshold: 10e6 }, { rates: { BytesRateIn: 20e6 } }, 'none', 'split'],
  [{ scalableTopicSplitBytesRateOutThreshold: 50e6 }, { rates: { BytesRateOut: 100e6 } }, 'none', 'split'],
  [{ scalableTopicSplitVsRebucketMinMsgRateInThreshold: 50 }, { rates: { MsgRateIn: 100 }, orderedConsumersCount: 100 }, 'rebucket', 'split'],
  [{ scalableTopicRebucketCooldownSeconds: 10 }, { layout: justRebucketed, orderedConsumersCount: 100 }, 'none', 'rebucket'],
];

t.test('a scaling setting → changes the decision', async (t) => {
  for (const [config, situation, byDefault, whenSet] of rows)
    t.strictSame([decided({}, situation), decided(config, situation)], [byDefault, whenSet], JSON.stringify(config));
});
