import type { Random } from '@daybook/runtime';

/** Generates `CLUSTER-RUN-NUMBER`, where RUN is drawn at startup so that the names of brokers and restarts differ. */
export function producerNames(clusterName: string, random: Random): () => string {
  const run = random.u32();
  let next = 0;
  return () => `${clusterName}-${run}-${next++}`;
}
