import type { World } from '../../world.ts';
import type { Topic } from '../topics.ts';

/** A message as a search of the topic returns it. */
export interface Stored {
  readonly name: string;
  /** `ledger:entry`, with `:index` in a batch. */
  readonly id: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  readonly text: string;
}

interface Page {
  readonly messages: readonly { readonly lines: readonly string[] }[];
  readonly stoppedBy: string;
  readonly cursor: string;
}

interface Line {
  readonly id: string;
  readonly key?: string;
  readonly text?: string;
  readonly properties?: Record<string, string>;
}

/** All messages that the topic's log holds, each partition's in their order. */
export async function storedIn(world: World, { path }: Topic): Promise<Stored[]> {
  const stored: Stored[] = [];
  for (let cursor: string | undefined, isAtEnd = false; !isAtEnd;) {
    const page = (await world.persist(() => world.admin.post(`${path}/scan`, { count: 1000, format: 'export', cursor }))) as Page;
    for (const message of page.messages) {
      const lines = message.lines.map((line) => JSON.parse(line) as Line);
      const { id, key, properties = {} } = lines.at(-1) as Line;
      // A redrive stores a copy for one subscription.
      if ('REDRIVEN_FROM' in properties) continue;
      const text = lines.map((line) => line.text ?? '').join('');
      stored.push({ name: /^m\d+/.exec(text)?.[0] ?? text, id, key, properties, text });
    }
    cursor = page.cursor;
    isAtEnd = page.stoppedBy === 'end';
  }
  return stored;
}
