import { badArgument, type ClientError, wellFormed } from './errors.ts';

/** Returns `domain/tenant/namespace/topic` with each part percent-encoded, for WebSocket and REST paths. */
export function topicPath(name: string): string {
  // Programs without types: a setting that is missing.
  if (typeof name !== 'string') throw notTopic(name);
  const [domain, rest] = name.includes('://') ? (name.split('://', 2) as [string, string]) : ['persistent', name];
  const parts = rest.split('/');
  const full = name.includes('://') || parts.length === 3 ? parts : parts.length === 1 ? ['public', 'default', ...parts] : [];
  if (full.length !== 3 || full.some((part) => part === '')) {
    throw notTopic(`"${name}"`);
  }
  return [domain, ...full].map((part) => urlPart('the topic name', part)).join('/');
}

export function urlPart(what: string, text: string): string {
  return encodeURIComponent(wellFormed(what, text));
}

function notTopic(given: unknown): ClientError {
  return badArgument(`${given} is not a topic: use TOPIC, TENANT/NAMESPACE/TOPIC or persistent://TENANT/NAMESPACE/TOPIC`);
}

/** The name in full, `persistent://TENANT/NAMESPACE/TOPIC`. */
export function fullTopicName(name: string): string {
  const [domain, ...parts] = topicPath(name).split('/').map(decodeURIComponent);
  return `${domain}://${parts.join('/')}`;
}

/** What is undefined is left out. */
export function queryText(parameters: Readonly<Record<string, string | number | boolean | undefined>>): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined);
  return given.length === 0 ? '' : `?${given.map(([name, value]) => `${name}=${urlPart(name, String(value))}`).join('&')}`;
}
