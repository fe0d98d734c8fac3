import { type Client, ClientError, topicPath } from '@daybook/client';

export type Admin = Client['admin'];

/** The names of a topic's partitions; empty if it is not partitioned or does not exist. */
export async function partitionsOf(admin: Admin, topic: string): Promise<string[]> {
  const path = `${topicPath(topic)}/partitions`;
  // The flag marks a classic client, which a scalable topic refuses. It is needed only for a topic that does not exist.
  const found = await admin.get(path).catch((error: unknown) => {
    if (!(error instanceof ClientError && error.status === 404) || topic.startsWith('topic:')) throw error;
    return admin.get(`${path}?checkAllowAutoCreation=true`);
  });
  const { partitions, segmentIds } = found as { partitions: number; segmentIds?: number[] };
  return (segmentIds ?? [...new Array(partitions).keys()]).map((index) => `${topic.replace(/^topic:/, 'persistent:')}-partition-${index}`);
}

/** The topics that hold the messages of `topic`: its partitions, or itself. */
export async function physicalTopics(admin: Admin, topic: string): Promise<string[]> {
  const partitions = await partitionsOf(admin, topic);
  return partitions.length === 0 ? [topic] : partitions;
}

/** Runs `plain`, and `partitioned` instead if the broker rejects that call because the topic is partitioned. */
export async function onEitherKind<T>(admin: Admin, topic: string, plain: () => Promise<T>, partitioned: () => Promise<T>): Promise<T> {
  try {
    return await plain();
  } catch (error) {
    if (!(error instanceof ClientError && [404, 405, 409].includes(error.status ?? 0))) throw error;
    if ((await partitionsOf(admin, topic).catch(() => [])).length === 0) throw error;
    return await partitioned();
  }
}
