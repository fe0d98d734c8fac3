import { partsOf } from '../api/rest.ts';
import { linkToTopic } from './route.ts';

/** A narrow column breaks it before the topic's own name. */
export function TopicLink({ topic }: { topic: string }) {
  const { domain, namespace, name } = partsOf(topic);
  return (
    <a href={linkToTopic(topic)}>
      {domain === 'persistent' ? '' : `${domain}://`}
      {namespace}/<wbr />
      {name}
    </a>
  );
}
