import { useSyncExternalStore } from 'react';

/** The page's place is behind `#`: the broker serves one page, whatever the address says. */
export interface Route {
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
}

function subscribe(changed: () => void): () => void {
  window.addEventListener('hashchange', changed);
  return () => window.removeEventListener('hashchange', changed);
}

export function useRoute(): Route {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?');
  return { parts: path.split('/').map(decoded), query: new URLSearchParams(query) };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export function linkTo(parts: readonly string[], query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(query).toString();
  return `#/${parts.map(encodeURIComponent).join('/')}${text === '' ? '' : `?${text}`}`;
}

export function linkToTopic(topic: string, tab?: string, query?: Readonly<Record<string, string>>): string {
  return linkTo(['topic', topic, ...(tab === undefined ? [] : [tab])], query);
}

/** The topic's page, with that subscription unfolded. */
export function linkToSubscription(topic: string, subscription: string | undefined): string {
  return linkToTopic(topic, undefined, subscription === undefined ? {} : { subscription });
}

/** The jobs of a subscription, or one of them. */
export function linkToQueue(topic: string, subscription: string, id?: string, query?: Readonly<Record<string, string>>): string {
  return linkTo(['queue', topic, subscription, ...(id === undefined ? [] : [id])], query);
}

/** Without a new entry in the browser's history. */
export function replaceRoute(hash: string): void {
  history.replaceState(null, '', hash);
  window.dispatchEvent(new HashChangeEvent('hashchange'));
}
