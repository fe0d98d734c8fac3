import { queryText } from './url.ts';

/** The broker's notice of the origin of one partition's message ids: its cluster and the incarnation of its topic. */
interface OriginNotice {
  readonly origin: string;
  /** The partition had another origin before. */
  readonly isReset: boolean;
}

/** What a broker says at the start of a connection. */
export interface Attachment {
  readonly origins: readonly string[];
  /** The message ids from earlier connections mean nothing here, or other messages. */
  readonly isReset: boolean;
}

/** How a connection presents its origins and reading position. */
export interface Resumption {
  /** The rest of a URL's query. */
  readonly query: string;
  /** To be sent first. */
  readonly commands: readonly string[];
}

/** Proxies commonly limit a request line to 4 or 8 KiB. */
const urlQueryLengthMax = 2_000;
const commandQueryLength = 60_000;

/** The `before` of a page ends with `~` and its topic's identity, which is none. */
function isOrigin(part: string): boolean {
  return part.indexOf('~') > 0;
}

export function originNoticeIn(data: string | Uint8Array): OriginNotice | undefined {
  return typeof data === 'string' && data.startsWith('{"origin"') ? (JSON.parse(data) as OriginNotice) : undefined;
}

/** The origins of the message ids that a consumer or reader holds. It presents them on reconnecting, and the broker checks them. */
export class Origins {
  /** By the text before `~`, which identifies the partition. */
  readonly #byPartition = new Map<string, string>();

  /** Takes the origins out of a stored position or an event's id, and returns its message ids. */
  takeFrom(position: string): string {
    const parts = position.split(',');
    for (const part of parts) if (isOrigin(part)) this.add(part);
    return parts.filter((part) => !isOrigin(part)).join(',');
  }

  /** The opposite of {@link takeFrom}. */
  addedTo(messageIds: string): string {
    return [messageIds, ...this.#byPartition.values()].join(',');
  }

  attached(attachment: Attachment | undefined): void {
    if (attachment === undefined || (attachment.origins.length === 0 && !attachment.isReset)) return;
    this.clear();
    for (const origin of attachment.origins) this.add(origin);
  }

  add(origin: string): void {
    this.#byPartition.set(origin.slice(0, origin.indexOf('~')), origin);
  }

  clear(): void {
    this.#byPartition.clear();
  }

  /** `messageId`: a reader's position. */
  resumption(messageId?: string): Resumption {
    const all = [...this.#byPartition.values()];
    const query = queryText({ messageId, origins: all.join(',') || undefined }).slice(1);
    if (query.length <= urlQueryLengthMax) return { query, commands: [] };
    const commands: string[] = [];
    for (let at = 0; at < query.length; at += commandQueryLength) {
      const end = at + commandQueryLength;
      commands.push(JSON.stringify({ type: 'resume', query: query.slice(at, end), isLast: end >= query.length }));
    }
    const fitting = messageId && `${messageId},`.slice(0, urlQueryLengthMax / 1.5).replace(/,[^,]*$/, '');
    return { query: queryText({ messageId: fitting, origins: all[0], resume: true }).slice(1), commands };
  }
}
