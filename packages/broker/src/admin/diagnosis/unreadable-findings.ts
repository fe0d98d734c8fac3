import type { Survey } from '../../common/contract/diagnosis.ts';
import { finding } from './cluster-findings.ts';
import { commandLine, counted, type Finding, short } from './findings.ts';
import type { HasLasted } from './thresholds.ts';

/** An outage of the bookies makes all unloaded topics unreadable at once. */
const findingsMax = 10;

/** The topics and subscriptions whose figures are missing, those that have failed longest first. */
export function unreadableFindings(surveys: readonly Survey[], hasLasted: HasLasted): Finding[] {
  const all = surveys.flatMap(({ unreadable = [] }) => unreadable).filter(({ isLoaded, forMs }) => isLoaded || hasLasted(forMs, 'failureMs'));
  const listed = all.sort((a, b) => b.forMs - a.forMs).slice(0, findingsMax);
  return listed.map(({ topic, subscription, isLoaded, cause, forMs }, index) => {
    const name = subscription === undefined ? short(topic) : `subscription ${subscription} of ${short(topic)}`;
    const othersCount = index === findingsMax - 1 ? all.length - findingsMax : 0;
    return finding('unreadable', 'warning', forMs, {
      subject: { topic, ...(subscription !== undefined && { subscription }) },
      summary: `The state of ${name}${othersCount === 0 ? '' : ` and ${counted(othersCount, 'other')}`} cannot be read`,
      cause: `${cause}; its figures are missing from the metrics, the listings and this diagnosis`,
      remedy: isLoaded ? "unload the topic, and report the error in the broker's log as a bug" : 'make its bookies and its metadata available',
      command: commandLine('admin explain topic', short(topic)),
    });
  });
}
