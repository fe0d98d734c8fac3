import type { Client, ClientOptions } from '@daybook/client';

const domain = 'topic://';
const factories = ['producer', 'consumer', 'reader', 'history', 'inbox', 'presence', 'tableView'] as const;

/** Makes a client that names these topics with `topic://`. The model goes on using their short names, also in connection events. */
export function withTopicDomain(names: readonly string[], options: ClientOptions, create: (options: ClientOptions) => Client): Client {
  const onConnection: ClientOptions['onConnection'] = (event) => options.onConnection?.({ ...event, of: event.of.replaceAll(domain, '') });
  const client = create({ ...options, onConnection });
  const named = (topic: unknown): unknown => (names.includes(topic as string) ? domain + topic : topic);
  for (const factory of factories) {
    const open = client[factory].bind(client) as (...given: unknown[]) => unknown;
    const openNamed = (topics: unknown, ...rest: unknown[]): unknown => open(Array.isArray(topics) ? topics.map(named) : named(topics), ...rest);
    Object.assign(client, { [factory]: openNamed });
  }
  return client;
}
