import type { PulsarFrame } from '@daybook/proto';
import { GroupMember } from './group-member.ts';
import { LayoutSession } from './layout-session.ts';
import type { Peer } from './peer.ts';
import type { PushedSession } from './pushed-session.ts';
import { CoordinatorWatch, NamespaceWatch } from './scalable-watches.ts';
import { type Failure, Rejection } from './server-errors.ts';

/** The sessions of one kind on a connection, by the client's id. */
class Sessions<S extends PushedSession> extends Map<bigint, S> {
  readonly #what: string;
  readonly #max: number;

  constructor(what: string, max: number) {
    super();
    this.#what = what;
    this.#max = max;
  }

  /** Replaces a session with the same id. */
  async open(id: bigint, create: (removed: () => void) => S): Promise<void> {
    this.get(id)?.close();
    if (this.size >= this.#max) throw new Rejection('NotAllowedError', `A connection may have at most ${this.#max} ${this.#what}`);
    const session = create(() => this.delete(id));
    this.set(id, session);
    try {
      await session.open();
    } catch (error) {
      session.close();
      throw error;
    }
  }
}

/** Commands 70 to 82 of one connection. */
export class ScalableSessions {
  readonly #peer: Peer;
  readonly #layouts = new Sessions<LayoutSession>('layout sessions', 50_000);
  readonly #members = new Sessions<GroupMember>('stream and checkpoint consumers', 5000);
  readonly #namespaces = new Sessions<NamespaceWatch>('namespace watches', 100);
  readonly #coordinators = new Sessions<CoordinatorWatch>('coordinator watches', 10);

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Undefined for other commands. */
  workFor({ type, command }: PulsarFrame): (() => Promise<void> | void) | undefined {
    const peer = this.#peer;
    if (type === 'SCALABLE_TOPIC_LOOKUP') return () => this.#layouts.open(command.sessionId, (removed) => new LayoutSession(peer, command, removed));
    if (type === 'SCALABLE_TOPIC_CLOSE') return () => this.#layouts.get(command.sessionId)?.close();
    if (type === 'SCALABLE_TOPIC_SUBSCRIBE')
      return () => this.#members.open(command.consumerId, (removed) => new GroupMember(peer, command, removed));
    if (type === 'SCALABLE_TOPIC_UNSUBSCRIBE')
      return async () => {
        await this.#members.get(command.consumerId)?.unsubscribe();
        peer.send('SUCCESS', command);
      };
    if (type === 'WATCH_SCALABLE_TOPICS')
      return () => this.#namespaces.open(command.watchId, (removed) => new NamespaceWatch(peer, command, removed));
    if (type === 'WATCH_SCALABLE_TOPICS_CLOSE') return () => this.#namespaces.get(command.watchId)?.close();
    if (type === 'WATCH_TC_ASSIGNMENTS')
      return () => this.#coordinators.open(command.watchId, (removed) => new CoordinatorWatch(peer, command, removed));
    if (type === 'WATCH_TC_ASSIGNMENTS_CLOSE') return () => this.#coordinators.get(command.watchId)?.close();
    return undefined;
  }

  writable(): void {
    for (const session of this.#all()) session.writable();
  }

  async drain(): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.shutDown()));
  }

  close(): void {
    for (const session of this.#all()) session.close();
  }

  *#all(): Generator<PushedSession> {
    for (const sessions of [this.#layouts, this.#members, this.#namespaces, this.#coordinators]) yield* sessions.values();
  }
}

/** Reports the failure of a command that opens one of these sessions. False for other commands. */
export function sendSessionFailure(peer: Peer, { type, command }: PulsarFrame, failure: Failure): boolean {
  if (type === 'SCALABLE_TOPIC_LOOKUP') peer.send('SCALABLE_TOPIC_UPDATE', { ...command, ...failure });
  else if (type === 'SCALABLE_TOPIC_SUBSCRIBE') peer.send('SCALABLE_TOPIC_SUBSCRIBE_RESPONSE', { ...command, ...failure });
  else if (type === 'WATCH_SCALABLE_TOPICS' || type === 'WATCH_TC_ASSIGNMENTS') peer.send(`${type}_UPDATE`, { ...command, ...failure });
  else return false;
  return true;
}
