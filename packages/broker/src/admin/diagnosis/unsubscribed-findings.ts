import { bytesText } from '@daybook/runtime/internal';
import type { Survey } from '../../common/contract/diagnosis.ts';
import { finding } from './cluster-findings.ts';
import { commandLine, type Finding, short } from './findings.ts';
import { wholeTopic } from './subscription-list.ts';
import { thresholds } from './thresholds.ts';

const findingsMax = 10;

/** The largest topics that grow without a limit. The less space is free, the sooner a topic is named. */
export function unsubscribedFindings(surveys: readonly Survey[], freeBytes: number = Number.POSITIVE_INFINITY): Finding[] {
  const sizes = new Map<string, number>();
  for (const { topic, bytes } of surveys.flatMap(({ unsubscribed }) => unsubscribed))
    sizes.set(wholeTopic(topic), (sizes.get(wholeTopic(topic)) ?? 0) + bytes);
  const bytesMin = Math.min(thresholds.unsubscribedBytes, thresholds.unsubscribedShareOfFree * freeBytes);
  const largest = [...sizes].filter(([, bytes]) => bytes >= bytesMin).sort((a, b) => b[1] - a[1]);
  return largest.slice(0, findingsMax).map(([topic, bytes]) =>
    finding('no-subscriptions', 'warning', null, {
      subject: { topic },
      summary: `${short(topic)} keeps ${bytesText(bytes)} for a subscription that does not exist yet`,
      cause: 'without a retention, a topic keeps every message that no subscription has been due, and a full disk refuses all producers',
      remedy: 'consume the topic, set a retention or a TTL, or delete the topic',
      command: commandLine('admin topics show', short(topic)),
    }),
  );
}
