import { deleteKey, type MetadataStore, paths } from '@daybook/metadata';
import { formDecode, parseTopicName, type TopicName } from '@daybook/proto';
import { createRecord } from '../../cluster/policies/records.ts';

/* The list of topics that have replicators. Their owners keep them loaded. */

export async function registerReplicatedTopic(store: MetadataStore, topic: TopicName): Promise<void> {
  if ((await store.get(pathOf(topic))) === undefined) await createRecord(store, pathOf(topic), {});
}

export function forgetReplicatedTopic(store: MetadataStore, topic: TopicName): Promise<void> {
  return deleteKey(store, pathOf(topic));
}

/** The topics of one namespace at a time. */
export async function* replicatedTopics(store: MetadataStore): AsyncIterable<TopicName[]> {
  for (const namespace of await store.children(paths.replicatedTopics)) {
    const parent = `${paths.replicatedTopics}/${namespace}`;
    const names = (await store.children(parent)).flatMap((part) => formDecode(part) ?? []);
    // This fails if a topic was added meanwhile.
    if (names.length === 0) await store.delete(parent, 'any').catch(() => {});
    yield names.map((full) => parseTopicName(full));
  }
}

function pathOf(topic: TopicName): string {
  return paths.record(paths.record(paths.replicatedTopics, topic.namespaceName), topic.full);
}
