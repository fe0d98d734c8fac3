import { oncePerTurn } from '../base/end-of-turn.ts';
import { badArgument, ClientError } from '../base/errors.ts';
import { Handle, type HandleEvents, HandleStatus } from '../base/handle.ts';
import { checkOptions } from '../base/options.ts';
import { acceptProxies } from '../base/proxies.ts';
import type { CallOptions, TableChange, TableViewOptions } from '../base/types.ts';
import { fullTopicName, queryText } from '../base/url.ts';
import { type MessageOwner, messagesIn, type ReceivedMessage, withoutSubscription } from '../messages/message.ts';
import { partitionIn } from '../messages/message-ids.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { Connection } from '../sockets/connection.ts';
import { claimsOf } from '../sockets/token-source.ts';
import { Acknowledgements } from './acknowledgements.ts';
import { ReadingPlace } from './reading-place.ts';
import { changeOf, Row, TableChanges } from './table-rows.ts';

/** Whether this reader has all that was there when it began. */
const question = '{"type":"isCaughtUp"}';
const askAgainMs = 20;
/** The broker closes with it when messages are gone that this reader has not got, or when the whole topic is compacted to less than they are. */
const outrun = 1013;

export interface TableViewEvents<T> extends HandleEvents {
  /** A row was set or deleted. The view already shows it. */
  change: TableChange<T>;
}

/**
 * The latest value of each key of a topic, kept up to date in memory. After reconnecting, the view resumes after its
 * last message. If the broker no longer has all later messages, or compaction has made a full read shorter, the view
 * rereads the topic while serving its current rows: a key may have been deleted without leaving a tombstone. It also
 * rereads when its token has other permissions, and first drops all rows if the token is another user's.
 */
export class TableView<T> extends Handle<TableViewEvents<T>> implements Iterable<[key: string, value: T]> {
  readonly topic: string;
  readonly #brokers: Brokers;
  readonly #status: HandleStatus;
  readonly #connection: Connection;
  readonly #acknowledgements: Acknowledgements;
  readonly #flushSoon = oncePerTurn(() => this.#acknowledgements.flush());
  readonly #changes = new Set<TableChanges<T>>();
  /** Undefined until all was read for the first time. */
  #rows: Map<string, Row<T>> | undefined;
  /** What was read so far of the whole topic; undefined once that is all. */
  #coming: Map<string, Row<T>> | undefined = new Map();
  /** The deletions seen while the whole topic is read: another partition may still bring an older value. */
  readonly #deleted = new Map<string, Pick<Row<T>, 'id' | 'publishTimeMs'>>();
  #place = new ReadingPlace('earliest');
  /** The current rows are from another origin, so an equal id does not mean an equal value. */
  #hasForeignRows = false;
  /** Whose token the rows were read with, and what it allowed. */
  #reader: { readonly user: string; readonly rights: string } | undefined;
  #end: ClientError | undefined;
  #isClosed = false;

  /** @internal Made by `client.tableView()`. */
  constructor(brokers: Brokers, topic: string, path: string, options: TableViewOptions) {
    const status = new HandleStatus('change');
    super(status);
    checkOptions('tableView', options);
    const { schema } = options;
    this.topic = topic;
    this.#brokers = brokers;
    this.#status = status;
    brokers.receiving.add(this);
    const owner: MessageOwner = { topic: fullTopicName(topic), schema, ...withoutSubscription };
    const parameters = { binary: true, receiverQueueSize: 1_000, readCompacted: true, deletions: true };
    this.#connection = new Connection(brokers, {
      name: `table view of ${topic}`,
      status,
      topics: [topic],
      path: () => `/ws/v2/reader/${path}${queryText(parameters)}`,
      userChanged: () => this.#dropRows(),
      opening: (token) => this.#readAs(token),
      receiver: {
        position: () => `${this.#place}`,
        forgetIds: () => {
          this.#hasForeignRows = true;
          this.#readAgain();
        },
      },
      opened: (socket) => {
        this.#acknowledgements.clear();
        if (this.#coming !== undefined) socket.send(question);
      },
      isReady: () => this.#rows !== undefined,
      message: (data) => {
        if (typeof data === 'string') return this.#answered(data);
        const messages = messagesIn(data, owner);
        for (const message of messages) this.#arrived(message);
        // All of a frame are from one partition.
        const last = messages.at(-1);
        if (last !== undefined) this.#place.passed(last.id);
      },
      lost: ({ status }) => {
        if (status === outrun) this.#readAgain();
        return false;
      },
      unreachable: () => undefined,
      ended: (error) => {
        this.#end = error;
        for (const changes of this.#changes) changes.end(error);
      },
    });
    this.#acknowledgements = new Acknowledgements(() => this.#connection.socket);
  }

  /**
   * Resolves once the existing messages are loaded. A large topic may need a longer `timeoutMs`; loading continues
   * after a timeout.
   */
  async ready(options: CallOptions = {}): Promise<void> {
    if (this.#rows === undefined || this.#end !== undefined) await this.#connection.ready(options);
  }

  get size(): number {
    return this.#current.size;
  }

  has(key: string): boolean {
    return this.#current.has(key);
  }

  get(key: string): T | undefined {
    return this.#current.get(key)?.value;
  }

  keys(): IterableIterator<string> {
    return this.#current.keys();
  }

  *values(): Generator<T, void, undefined> {
    for (const row of this.#current.values()) yield row.value;
  }

  *[Symbol.iterator](): Generator<[key: string, value: T], void, undefined> {
    for (const [key, row] of this.#current) yield [key, row.value];
  }

  /**
   * Yields changes until the view is closed, including the initial rows if the view is not ready yet. A slow caller
   * receives only the latest change of each key, so at most one change per key is queued.
   */
  changes(): AsyncIterableIterator<TableChange<T>> {
    const changes: TableChanges<T> = new TableChanges(() => this.#changes.delete(changes));
    this.#changes.add(changes);
    if (this.#end !== undefined) changes.end(this.#isClosed ? 'closed' : this.#end);
    return changes;
  }

  /** Stops updating the view. Loaded rows are kept. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#end ??= new ClientError('CLOSED', `the table view of ${this.topic} was closed`);
    for (const changes of this.#changes) changes.end('closed');
    await this.#connection.close();
    this.#brokers.receiving.delete(this);
  }

  get #current(): ReadonlyMap<string, Row<T>> {
    // What is no longer kept up to date must not pass for the newest.
    if (this.#end !== undefined && !this.#isClosed) throw this.#end;
    if (this.#rows === undefined) throw badArgument(`the table view of ${this.topic} is still loading: await it, or its ready(), first`);
    return this.#rows;
  }

  /** A position holds only for one filter: with another token, earlier rows may be forbidden or newly allowed. */
  #readAs(token: string | undefined): void {
    const { exp, iat, nbf, jti, ...claims } = claimsOf(token);
    const before = this.#reader;
    // Only user tokens have filters. Their `$role` can stand for any claim.
    this.#reader = { user: JSON.stringify([claims.iss, claims.sub]), rights: 'daybook' in claims ? JSON.stringify(claims) : '' };
    if (before === undefined) return;
    const isOtherUser = before.user !== this.#reader.user;
    if (isOtherUser || before.rights !== this.#reader.rights) this.#readAgain();
    if (isOtherUser) this.#dropRows();
  }

  #dropRows(): void {
    for (const key of [...(this.#rows?.keys() ?? [])]) this.#put(key, undefined);
  }

  #readAgain(): void {
    this.#coming = new Map();
    this.#deleted.clear();
    this.#place = new ReadingPlace('earliest');
  }

  #arrived(message: ReceivedMessage): void {
    this.#acknowledgements.add(message.id);
    this.#flushSoon();
    const { key } = message;
    if (key === undefined) return;
    if (this.#isOutdated(key, message)) return;
    const row = message.payload.length === 0 ? undefined : new Row<T>(message);
    if (this.#coming === undefined) this.#put(key, row);
    else if (row !== undefined) this.#coming.set(key, row);
    else {
      this.#coming.delete(key);
      this.#deleted.set(key, { id: message.id, publishTimeMs: message.publishTime.getTime() });
    }
  }

  /** A key moves to another partition when the topic gains partitions. Between partitions, the later publish time wins. */
  #isOutdated(key: string, message: ReceivedMessage): boolean {
    const known = (this.#coming ?? this.#rows)?.get(key) ?? this.#deleted.get(key);
    return known !== undefined && message.publishTime.getTime() < known.publishTimeMs && partitionIn(message.id) !== partitionIn(known.id);
  }

  #put(key: string, row: Row<T> | undefined): void {
    if (row !== undefined) this.#rows?.set(key, row);
    else if (!this.#rows?.delete(key)) return;
    for (const changes of this.#changes) changes.put(key, row);
    this.#status.emit('change', changeOf(key, row));
  }

  /** The broker knows one question only. */
  #answered(answer: string): void {
    const { socket } = this.#connection;
    if (!(JSON.parse(answer) as { caughtUp: boolean }).caughtUp) {
      setTimeout(() => socket === this.#connection.socket && socket?.send(question), askAgainMs);
      return;
    }
    const coming = this.#coming ?? new Map<string, Row<T>>();
    this.#coming = undefined;
    this.#deleted.clear();
    this.#rows ??= new Map();
    for (const key of [...this.#rows.keys()]) if (!coming.has(key)) this.#put(key, undefined);
    for (const [key, row] of coming) if (this.#hasForeignRows || this.#rows.get(key)?.id !== row.id) this.#put(key, row);
    this.#hasForeignRows = false;
    this.#connection.release();
  }
}

acceptProxies(TableView);
