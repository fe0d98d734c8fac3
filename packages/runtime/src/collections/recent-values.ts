import { LRUCache } from 'lru-cache';

export type RecentValues<Value extends {}, Key extends {} = string> = LRUCache<Key, Value>;

/**
 * A map that forgets its least recently used values beyond a total size. A value's size is 1, unless `set` gives another.
 * It grows with use: the library's option `max` would allocate every slot at once, for each connection or topic.
 */
export function recentValues<Value extends {}, Key extends {} = string>(sizeMax: number): RecentValues<Value, Key> {
  return new LRUCache({ maxSize: sizeMax, sizeCalculation: () => 1 });
}
