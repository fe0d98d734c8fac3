import type { Watch } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import type { Accounts } from '../../common/contract/accounts.ts';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { allOf } from '../../common/contract/watches.ts';
import { closeCodes } from '../shared/close-codes.ts';
import { withoutQuery } from '../shared/credentials.ts';
import type { EarlierSessions, Turn } from '../shared/earlier-sessions.ts';
import { Refused } from '../shared/error-mapping.ts';
import { handshakeCpuMs, handshakeOwner } from '../shared/handshake-turns.ts';
import { jsonText } from '../shared/octet-texts.ts';
import { SessionRights } from '../shared/session-rights.ts';
import { clientHasLeft } from './abandoned-handshakes.ts';
import { Channel, type ChannelHost, type ChannelInput } from './channel.ts';
import { Downloads } from './downloads.ts';
import { holds } from './holds.ts';
import { membersOf } from './renewal-frame.ts';
import type { SessionOpener } from './session-opener.ts';
import type { OpenedSession, PendingSession } from './session-parts.ts';
import type { SessionHandler, SessionSocket, TooLargeMessage } from './session-socket.ts';

export const multiplexPath = '/ws/v2/multiplex';

const channelsMax = 10_000;
const channelIdMax = 0x7fff_ffff;
/** Has room for the longest filter, in which a character may take nine bytes. */
const controlBytesMax = 64 * 1024;
/** The connection is closed after so many malformed frames. */
const errorsMax = 100;
/** Beyond either, the whole connection waits. A client that keeps to its credit stays below the first. */
const queuedBytesMax = 32 * 1024 * 1024;
const openingMax = 100;
const opensPerTurnMax = 10;
const trailerBytes = 4;
const hash = 0x23;

export interface MultiplexParts {
  readonly gate: BrokerGate;
  readonly clock: Clock;
  readonly opener: SessionOpener;
  readonly earlier: EarlierSessions;
  readonly accounts: Accounts;
  /** Over how long the clients of this broker should spread their reconnects. */
  spreadMs(): number;
}

/** Carries many producers, consumers and readers of one client, each on a channel: docs/reference/multiplexing.md. */
export class MultiplexSocket implements SessionHandler, ChannelHost {
  readonly isReady = true;
  readonly session: SessionSocket;
  readonly downloads: Downloads | undefined;
  readonly #parts: MultiplexParts;
  readonly #channels = new Map<number, Channel>();
  /** In the order in which they get their turn. */
  #blocked: Set<Channel> | undefined;
  #identity: Identity;
  #caller: Caller;
  #queuedBytes = 0;
  #openingCount = 0;
  #turn: { readonly begun: Promise<void>; opensCount: number } | undefined;
  #errorsCount = 0;

  /** `version`: of the protocol, as the client has asked for it. */
  constructor(parts: MultiplexParts, session: SessionSocket, identity: Identity, version: number) {
    this.downloads = version >= 2 ? new Downloads(session, parts.clock) : undefined;
    session.usesTextPings = version >= 2;
    this.#parts = parts;
    this.session = session;
    this.#identity = identity;
    this.#caller = session.caller;
  }

  *uses(): Generator<ConnectionUse> {
    for (const { uses } of this.#channels.values()) yield* uses;
  }

  renewed(identity: Identity): void {
    this.#identity = identity;
    this.#caller = { ...this.#caller, user: identity.user };
    for (const channel of [...this.#channels.values()]) channel.rights?.renewed(identity);
  }

  message(frame: Buffer): void {
    const trailer = textTrailerOf(frame);
    if (trailer === undefined) this.#control(frame);
    else this.#toChannel(trailer.id, { kind: 'text', data: frame.subarray(0, trailer.at), bytes: trailer.at });
  }

  binaryMessage(frame: Buffer): void {
    const bytes = frame.length - trailerBytes;
    if (bytes < 0) this.#error('a binary frame must end with the id of its channel, in 4 bytes, big-endian');
    else this.#toChannel(frame.readUInt32BE(bytes), { kind: 'binary', data: frame.subarray(0, bytes), bytes });
  }

  tooLargeMessage({ bytes: frameBytes, end, isText }: TooLargeMessage): void {
    const trailer = isText ? textTrailerOf(end) : { at: end.length - trailerBytes, id: end.readUInt32BE(end.length - trailerBytes) };
    if (trailer === undefined) {
      this.#unreadable(end, frameBytes);
      return;
    }
    const bytes = frameBytes - (end.length - trailer.at);
    this.#toChannel(trailer.id, { kind: 'too-large', message: { bytes, end: end.subarray(0, trailer.at), isText }, bytes });
  }

  writable(): void {
    const [first, ...others] = this.#blocked ?? [];
    this.#blocked = undefined;
    // Whichever is woken first can fill the socket again.
    for (const channel of first === undefined ? [] : [...others, first]) channel.writable();
  }

  closed(): void {
    for (const channel of [...this.#channels.values()]) {
      channel.wasCut = this.session.wasCut;
      channel.isDismissed ||= this.session.isDismissed;
      channel.wasClosedByClient ||= this.session.wasClosedByClient;
      channel.end();
    }
  }

  /** @internal For the channels, as are the two below. */
  queued(bytes: number): void {
    this.#queuedBytes += bytes;
    if (bytes > 0) this.session.memory.take(bytes);
    else if (bytes < 0) this.session.memory.release(-bytes);
    if (this.#queuedBytes >= queuedBytesMax) this.session.hold(holds.topic);
    else this.session.release(holds.topic);
  }

  blocked(channel: Channel): void {
    this.#blocked ??= new Set();
    this.#blocked.add(channel);
  }

  ended(channel: Channel): void {
    this.#channels.delete(channel.id);
    this.#blocked?.delete(channel);
    this.downloads?.drop(channel);
  }

  /** A frame for an unknown channel has crossed its close. */
  #toChannel(id: number, input: ChannelInput): void {
    this.#channels.get(id)?.received(input);
  }

  #control(frame: Buffer): void {
    if (frame.length > controlBytesMax) {
      this.#unreadable(frame, frame.length);
      return;
    }
    const { open, path, origins, close, abort, probed } = membersOf(frame);
    const id = open ?? close ?? abort;
    if (probed === true) this.downloads?.probed();
    else if (!isChannelId(id)) this.#unreadable(frame, frame.length);
    else if (close !== undefined) this.#toChannel(id, { kind: 'close', bytes: 0 });
    else if (abort !== undefined) this.#channels.get(id)?.destroy();
    else if (this.#channels.has(id)) this.#fault(`{"error":"channel ${id} is in use","channel":${id}}`);
    else if (typeof path !== 'string') this.#fault(refusalText(id, new Refused(400, 'an open frame requires a "path" string')));
    else void this.#open(id, path, origins === true);
  }

  /** If the frame was meant to open a channel, its client waits for an answer that names it. `known`: the frame, or its end. */
  #unreadable(known: Buffer, bytes: number): void {
    const ends = `${known.toString('latin1', 0, 32)} ${known.subarray(-32).toString('latin1')}`;
    const id = Number(/^\{"open":(\d+),|,"open":(\d+)\}$/.exec(ends)?.slice(1).join(''));
    const isOpen = isChannelId(id) && !this.#channels.has(id);
    const tooLarge = `a control frame is limited to ${controlBytesMax} bytes, and this one has ${bytes}`;
    if (bytes > controlBytesMax && isOpen) this.#fault(refusalText(id, new Refused(414, `${tooLarge}: shorten the filter or the list of topics`)));
    else if (bytes > controlBytesMax) this.#error(tooLarge);
    else if (isOpen) this.#fault(refusalText(id, new Refused(400, 'the open frame is not valid JSON')));
    else
      this.#error(
        `a text frame must end with # and a channel id, or be an object whose "open", "close" or "abort" is an id from 1 to ${channelIdMax}`,
      );
  }

  #error(text: string): void {
    this.#fault(`{"error":${jsonText(text)}}`);
  }

  /** Answers a malformed frame. */
  #fault(answer: string): void {
    this.session.send(answer);
    this.session.pause(this.#parts.accounts.charge(this.#identity));
    if (++this.#errorsCount === errorsMax) this.session.close(closeCodes.policyViolation, `the client has sent ${errorsMax} malformed frames`);
  }

  async #open(id: number, url: string, tracksOrigins: boolean): Promise<void> {
    const { gate, opener, accounts } = this.#parts;
    const identity = this.#identity;
    const channel = new Channel(this, id, this.#caller);
    this.#channels.set(id, channel);
    if (++this.#openingCount === openingMax) this.session.hold(holds.commands);
    this.session.pause(accounts.charge(identity));
    let slot: Watch | undefined;
    try {
      if (this.#channels.size > channelsMax) throw new Refused(429, `a connection may have at most ${channelsMax} channels`);
      slot = accounts.occupy(identity, 'sessions');
      await this.#nextTurn();
      const pending: PendingSession<Channel> = {
        url,
        identity,
        caller: channel.caller,
        tracksOrigins,
        isFromBroker: false,
        sessionFor: (tenant) => {
          if (tenant !== undefined) this.session.chargeTo(tenant);
          return channel;
        },
        hasLeft: () => channel.isEnded,
        onLeft: (left) => {
          channel.onEnded = left;
          return { stop: () => {} };
        },
        opened: (_, opened) => this.#opened(channel, opened, identity, slot as Watch),
      };
      await opener.open(pending);
    } catch (error) {
      slot?.stop();
      gate.audit.refused({ caller: channel.caller, action: 'connect', target: { path: withoutQuery(url) } }, error);
      const refusal = opener.refusalOf(error, url);
      if (!channel.isEnded) this.session.send(refusalText(id, refusal));
      channel.end();
    }
    this.#openingCount--;
    this.session.release(holds.commands);
  }

  /** Channels that are asked for together share a turn, so that one write answers them. */
  #nextTurn(): Promise<void> {
    if (this.#turn !== undefined && ++this.#turn.opensCount <= opensPerTurnMax) return this.#turn.begun;
    const begun = takeTurn(this.#parts.clock, handshakeOwner(this.#identity), handshakeCpuMs).then(() => {
      if (this.#turn?.begun === begun) this.#turn = undefined;
    });
    this.#turn = { begun, opensCount: 1 };
    return begun;
  }

  #opened(channel: Channel, { handler, rules, turn, uses, hasOrigins, listSlots }: OpenedSession, identity: Identity, slot: Watch): void {
    const { gate, earlier, clock, spreadMs } = this.#parts;
    if (channel.isEnded) {
      handler.closed();
      throw clientHasLeft();
    }
    if (turn !== undefined) earlier.add(turn, channel);
    channel.onEnded = releaseOf(channel, listSlots === undefined ? slot : allOf([slot, listSlots]), turn, earlier);
    channel.uses = uses;
    const rights = new SessionRights(gate, channel, identity, rules);
    channel.rights = rights;
    // The token may have been renewed meanwhile.
    rights.renewed(this.#identity);
    // With the broker's time, a client renews its token in time whatever its own clock says.
    const advice = this.downloads === undefined ? '' : `,"nowMs":${Math.floor(clock.wallMs())},"spreadMs":${spreadMs()}`;
    channel.open(handler, `{"opened":${channel.id},"origins":${hasOrigins}${advice}}`);
  }
}

function isChannelId(id: unknown): id is number {
  return typeof id === 'number' && Number.isInteger(id) && id >= 1 && id <= channelIdMax;
}

function refusalText(id: number, { status, code, message }: Refused): string {
  return `{"refused":${id},"status":${status},"code":"${code}","reason":${jsonText(message)}}`;
}

function releaseOf(channel: Channel, slot: Watch, turn: Turn | undefined, earlier: EarlierSessions): () => void {
  return () => {
    slot.stop();
    if (turn !== undefined) earlier.remove(turn, channel);
  };
}

/** The `#ID` at the end of a text frame. */
function textTrailerOf(frame: Buffer): { at: number; id: number } | undefined {
  const at = Math.max(0, frame.length - 11) + frame.subarray(-11).lastIndexOf(hash);
  const digits = frame[at] === hash ? frame.toString('latin1', at + 1) : '';
  return /^\d+$/.test(digits) ? { at, id: Number(digits) } : undefined;
}
