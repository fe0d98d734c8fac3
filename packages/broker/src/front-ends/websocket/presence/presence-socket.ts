import { createHash } from 'node:crypto';
import { partitionedTopicOf } from '@daybook/proto';
import type { Clock, Random, Timer } from '@daybook/runtime';
import type { BrokerApi } from '../../../admin/broker-api.ts';
import { passes } from '../../../cluster/auth/passes.ts';
import type { Identity, Target } from '../../../common/contract/gate.ts';
import { permissionOf } from '../../../common/contract/users.ts';
import { presenceLimits } from '../../presence/limits.ts';
import type { PresenceRooms } from '../../presence/presence-rooms.ts';
import { keyOf, type PresenceSession, type Room, replacedReason } from '../../presence/room.ts';
import { closeCodes } from '../../shared/close-codes.ts';
import { turnOf } from '../../shared/earlier-sessions.ts';
import { Refused } from '../../shared/error-mapping.ts';
import { jsonText } from '../../shared/octet-texts.ts';
import type { Tab } from '../../shared/presence-update.ts';
import { parseRequestTarget } from '../../shared/request-target.ts';
import type { SessionRule } from '../../shared/session-rights.ts';
import { clientHasLeft } from '../abandoned-handshakes.ts';
import { holds } from '../holds.ts';
import type { PendingSession } from '../session-parts.ts';
import { InvalidParameter, topicOf } from '../session-request.ts';
import type { ClientSession, SessionHandler } from '../session-socket.ts';

export const presencePath = '/ws/v2/presence/';

const { stateBytes, statesInBurst } = presenceLimits;
const stateCostMs = 1000 / presenceLimits.statesPerSecond;
/** JSON may spell a byte with six. */
const givenBytesMax = 8 * stateBytes;
const nameLengthMax = 256;
const tooLarge = `a state may have at most ${stateBytes} bytes of JSON`;
const malformed = 'a command must be a text frame with a JSON object that has a "state"';

interface Parts {
  readonly broker: BrokerApi;
  readonly clock: Clock;
  readonly random: Random;
  readonly presence: PresenceRooms;
}

/** `/ws/v2/presence/{domain}/{tenant}/{namespace}/{topic}`. Whoever may read a topic may join it. */
export async function openPresence<S extends ClientSession>(parts: Parts, pending: PendingSession<S>): Promise<void> {
  const { gate } = parts.broker;
  const { url, identity } = pending;
  const asked = parseRequestTarget(url);
  if (asked === undefined) throw new Refused(400, 'Bad Message 400: the path has a broken escape');
  if (asked.segments.length > 7) throw new InvalidParameter('Invalid topic name format: a topic name must not contain a slash');
  const topic = partitionedTopicOf(topicOf(asked.segments.slice(3)));
  const target: Target = { tenant: topic.tenant, namespaceName: topic.namespaceName, topic };
  const own: SessionRule = ['consumer', { ...target, isClientUse: true, isReader: true }];
  await gate.check(own[0], identity, () => own[1]);
  // A filter hides the other users of a shared topic, and a private namespace hides the other roles.
  const { user } = identity;
  const seesOnlyItself =
    user === undefined ? !(await passes(gate, 'topic user', identity, target)) : permissionOf(user, topic, 'consume')?.filter !== undefined;
  const rules: SessionRule[] = user === undefined && !seesOnlyItself ? [own, ['topic user', target]] : [own];
  const tab = tabOf(parts, identity, asked.query);
  await parts.presence.withRoom(topic, (room) => {
    if (pending.hasLeft()) throw clientHasLeft();
    const session = pending.sessionFor(topic.tenant);
    const handler = new PresenceSocket(parts, session, room, tab, seesOnlyItself);
    pending.opened(session, { handler, rules, turn: undefined, uses: [{ kind: 'presence', topic: topic.full }], hasOrigins: false });
  });
}

function tabOf({ clock, random }: Parts, { role, user }: Identity, query: ReadonlyMap<string, string>): Tab {
  const turn = turnOf(query.get('session'), role);
  // The client's key is a secret.
  const id = createHash('sha256')
    .update(turn?.client ?? random.bytes(16))
    .digest('hex')
    .slice(0, 16);
  const name = user?.name ?? role ?? `anonymous-${id}`;
  if (name.length > nameLengthMax) throw new Refused(400, `presence needs a role of at most ${nameLengthMax} characters`);
  const given = query.get('state');
  const ageMs = query.get('ageMs') ?? '0';
  const setAtMs = query.get('setAtMs');
  if (!/^\d{1,12}$/.test(ageMs)) throw new InvalidParameter('ageMs must be a whole number of at most 12 digits');
  if (setAtMs !== undefined && !/^-?\d{1,15}$/.test(setAtMs)) throw new InvalidParameter('setAtMs must be a whole number of at most 15 digits');
  const atMs = setAtMs === undefined ? clock.wallMs() - Number(ageMs) : Math.min(Number(setAtMs), clock.wallMs());
  const state = given === undefined ? 'null' : stateIn(given, (value) => value, 'state must be JSON');
  if (typeof state !== 'string') throw new InvalidParameter(state.fault);
  // A tab without a state leaves that of the others alone.
  return { user: name, id, number: turn?.number ?? 0, state, atMs: given === undefined ? 0 : atMs };
}

/** The state is written anew, so that nothing but one JSON value can reach the frames of others. */
function stateIn(text: string, pick: (value: unknown) => unknown, fault: string): string | { readonly fault: string } {
  if (text.length > givenBytesMax) return { fault: tooLarge };
  try {
    const state = JSON.stringify(pick(JSON.parse(text)));
    return Buffer.byteLength(state) > stateBytes ? { fault: tooLarge } : state;
  } catch {
    return { fault };
  }
}

/** One tab: it is a member, and watches the others. */
class PresenceSocket implements SessionHandler, PresenceSession {
  readonly isReady = true;
  readonly user: string;
  readonly seesOnlyItself: boolean;
  readonly payer: string;
  readonly #parts: Parts;
  readonly #session: ClientSession;
  readonly #room: Room;
  readonly #key: string;
  #pause: Timer | undefined;

  /** Joins the room, or throws. */
  constructor(parts: Parts, session: ClientSession, room: Room, tab: Tab, seesOnlyItself: boolean) {
    this.user = tab.user;
    this.seesOnlyItself = seesOnlyItself;
    this.payer = parts.broker.accounts.of(session.caller, room.topic.tenant).owner;
    this.#parts = parts;
    this.#session = session;
    this.#room = room;
    this.#key = keyOf(tab);
    room.join(tab, this);
    session.send(`{"user":${jsonText(tab.user)},"settleMs":${seesOnlyItself ? 0 : room.settleMs},"setAtMs":${room.setAtMs(this.#key)}}`);
    room.audience.add(this);
  }

  get isWritable(): boolean {
    return this.#session.isWritable;
  }

  send(octets: string): void {
    this.#session.send(octets);
  }

  replaced(): void {
    this.#session.close(closeCodes.serviceRestart, replacedReason);
  }

  message(data: Buffer): void {
    this.#obey(stateIn(data.toString('utf8', 0, 4 * givenBytesMax), (command) => (command as { state?: unknown }).state, malformed));
  }

  binaryMessage(): void {
    this.#obey({ fault: malformed });
  }

  tooLargeMessage(): void {
    this.#obey({ fault: tooLarge });
  }

  writable(): void {
    this.#room.audience.catchUp(this);
  }

  closed(): void {
    this.#pause?.cancel();
    this.#room.leave(this.#key, this, this.#session.wasClosedByClient === true || this.#session.isForbidden === true);
  }

  #obey(state: ReturnType<typeof stateIn>): void {
    const session = this.#session;
    if (typeof state === 'string') this.#room.set(this.#key, this, state);
    session.send(
      typeof state === 'string'
        ? `{"result":"ok","setAtMs":${this.#room.setAtMs(this.#key)}}`
        : `{"result":"error","errorMsg":${jsonText(state.fault)}}`,
    );
    const { presenceStates } = this.#parts.broker.accounts.of(session.caller, `role ${this.user}`);
    const delayMs = presenceStates.charge(this.#parts.clock.monoMs(), stateCostMs, statesInBurst * stateCostMs);
    if (delayMs === 0) return;
    session.hold(holds.commands);
    this.#pause = this.#parts.clock.after(delayMs, () => session.release(holds.commands));
  }
}
