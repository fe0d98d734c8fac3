import { partitionsMax } from '../../common/contract/topic-groups.ts';

/* The epochs of an exclusive producer's partitions as URL text. Runs of `EPOCHxCOUNT` keep it short for any number of partitions. */

/** The epoch that a reconnecting producer had on a partition; undefined if it had none. */
export type TopicEpochs = (index: number) => number | undefined;

/** The epoch of a topic that never had an exclusive producer. */
const untaken = -1;

export function topicEpochsText(epochs: readonly (number | undefined)[]): string {
  const runs: [epoch: number, count: number][] = [];
  for (const epoch of epochs.map((one) => one ?? untaken)) {
    const last = runs.at(-1);
    if (last?.[0] === epoch) last[1]++;
    else runs.push([epoch, 1]);
  }
  return runs.map((run) => run.join('x')).join('_');
}

/** Undefined for invalid text. */
export function parseTopicEpochs(text: string): TopicEpochs | undefined {
  if (text === 'new') return () => undefined;
  const epochs: number[] = [];
  for (const run of text.split('_')) {
    const [, epoch, count] = /^(-1|\d{1,15})x(\d{1,5})$/.exec(run) ?? [];
    if (epoch === undefined || epochs.length + Number(count) > partitionsMax) return undefined;
    epochs.push(...new Array<number>(Number(count)).fill(Number(epoch)));
  }
  return (index) => epochs[index];
}
