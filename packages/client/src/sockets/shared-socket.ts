import { uint32At } from '../base/bytes.ts';
import { timerMsMax } from '../base/time-limit.ts';
import { Channel, type ChannelHost, type ChannelNotice, type ChannelUser } from './channel.ts';
import { claimsOf, type TokenSource, userOf } from './token-source.ts';
import { type Ending, WatchedWebSocket, type WebSocketOptions } from './web-socket.ts';

/** A token is renewed when this share of its remaining time is over. */
const renewedAtShare = 0.8;
const renewalDelayMsMin = 500;
/** In the trailer of a piece that the channel's next binary frame continues. */
const continued = 0x8000_0000;
const otherUser: Ending = { code: 1012, reason: 'the token is for another user' };

export interface SharedSocketOptions extends Omit<WebSocketOptions, 'opened' | 'message'> {
  readonly tokens: TokenSource;
  /** It takes no more channels. Precedes `ended`. */
  retired(): void;
}

interface Notice extends ChannelNotice {
  readonly authenticated?: boolean;
  readonly probe?: boolean;
  /** Brokers of 0.5.0 send neither of these two. */
  readonly nowMs?: number;
  readonly spreadMs?: number;
}

/** The one WebSocket that a client has to a broker, and its token. It closes with its last channel. */
export class SharedSocket implements ChannelHost {
  /** Resolves when the socket is gone. */
  readonly closed: Promise<void>;
  creditStepBytes: number = 256 * 1024;
  excessBytes = 0;
  readonly #options: SharedSocketOptions;
  readonly #socket: WatchedWebSocket;
  readonly #channels = new Map<number, Channel>();
  /** They wait for the socket, or for `#wantedToken`. */
  readonly #unopened: Channel[] = [];
  readonly #retirement = new AbortController();
  /** A socket never changes its user. */
  readonly #user: string | undefined;
  #lastId = 0;
  #token: string | undefined;
  #wantedToken: string | undefined;
  /** The token that the broker is checking, and the channels that wait for it. */
  #shown: { readonly token: string; readonly channels: readonly Channel[] } | undefined;
  #renewalTimer: ReturnType<typeof setTimeout> | undefined;
  /** The broker's time less `performance.now()`, from its first answer on. */
  #clockOffsetMs: number | undefined;
  #spreadMs = 0;

  constructor(options: SharedSocketOptions) {
    this.#options = options;
    this.#token = this.#wantedToken = options.token;
    this.#user = userOf(options.token);
    let gone: () => void;
    this.closed = new Promise((resolve) => {
      gone = resolve;
    });
    this.#socket = new WatchedWebSocket({
      ...options,
      opened: () => this.#advance(),
      message: (data) => this.#received(data),
      ended: (ending) => {
        this.#retire(ending);
        options.ended(ending);
        gone();
      },
    });
  }

  get heardAtMs(): number {
    return this.#socket.heartbeat?.heardAtMs ?? 0;
  }

  /** The channel opens as soon as the connection has this token or a later one. */
  channel(token: string | undefined, user: ChannelUser): Channel {
    const channel = new Channel(this, ++this.#lastId, user);
    this.#channels.set(channel.id, channel);
    this.#unopened.push(channel);
    this.#wantedToken = token;
    this.#advance();
    return channel;
  }

  /** Finds out now whether the connection still works. */
  check(): void {
    this.#socket.heartbeat?.ask();
  }

  /** Its channels reconnect. */
  close(reason: string): void {
    this.#retire({ code: 1000, reason });
  }

  closeUnlessOf(user: string): void {
    if (user !== (this.#user ?? user)) this.#retire(otherUser);
  }

  /** @internal For the channels, as is the next one. */
  send(data: string | Uint8Array): void {
    this.#socket.send(data);
  }

  ended({ id }: Channel): void {
    this.#channels.delete(id);
    if (this.#channels.size === 0) this.#retire({ code: 1000, reason: '' });
  }

  #advance(): void {
    if (this.#socket.heartbeat === undefined || this.#shown !== undefined || this.#retirement.signal.aborted) return;
    const token = this.#wantedToken;
    const channels = this.#unopened.splice(0);
    if (token === this.#token) for (const channel of channels) channel.begin(token);
    else if (token === undefined) this.#retire(otherUser);
    else {
      this.#shown = { token, channels };
      this.send(JSON.stringify({ type: 'authenticate', token }));
    }
  }

  #answered(isAccepted: boolean, reason: string): void {
    const { token, channels = [] } = this.#shown ?? {};
    this.#shown = undefined;
    // This refusal has no code of its own.
    if (reason.includes('is authenticated as')) {
      this.#retire(otherUser);
      return;
    }
    if (isAccepted) this.#token = token;
    // The token before it may not grant their topics.
    const later = !isAccepted && this.#wantedToken === token ? this.#unopened.splice(0) : undefined;
    if (later !== undefined) this.#wantedToken = this.#token;
    for (const channel of [...channels, ...(later ?? [])]) {
      if (isAccepted) channel.begin(token);
      else channel.end({ status: 401, reason });
    }
    this.#planRenewal();
    this.#advance();
  }

  /** If no attempt succeeds, the broker closes the socket when the token expires, and the next one is opened with a new token. */
  #planRenewal(): void {
    const { tokens } = this.#options;
    const { signal } = this.#retirement;
    clearTimeout(this.#renewalTimer);
    if (!tokens.isRenewable || signal.aborted) return;
    const delayMs = (Number(claimsOf(this.#token).exp) * 1000 - performance.now() - Number(this.#clockOffsetMs)) * renewedAtShare;
    const renew = async (): Promise<void> => {
      this.#wantedToken = await tokens.shared(0, signal).catch(() => this.#wantedToken);
      this.#planRenewal();
      this.#advance();
    };
    if (delayMs >= renewalDelayMsMin) this.#renewalTimer = setTimeout(renew, Math.min(timerMsMax, delayMs));
  }

  #retire(ending: Ending): void {
    if (this.#retirement.signal.aborted) return;
    this.#retirement.abort();
    clearTimeout(this.#renewalTimer);
    this.#options.retired();
    for (const channel of [...this.#channels.values()]) channel.end(ending, this.#spreadMs);
    this.#socket.close();
  }

  #received(frame: string | Uint8Array): void {
    if (typeof frame !== 'string') {
      const at = frame.length - 4;
      const trailer = uint32At(frame, at);
      this.#channels.get(trailer % continued)?.receivedPiece(frame.subarray(0, at), trailer < continued);
    } else if (frame.endsWith('}')) this.#notified(JSON.parse(frame));
    else {
      const at = frame.lastIndexOf('#');
      this.#channels.get(Number(frame.slice(at + 1)))?.received(frame.slice(0, at));
    }
  }

  #notified(notice: Notice): void {
    const { authenticated, reason = '', opened, nowMs, spreadMs = this.#spreadMs } = notice;
    if (notice.probe) {
      this.send('{"probed":true}');
      return;
    }
    if (authenticated !== undefined) {
      this.#answered(authenticated, reason);
      return;
    }
    this.#spreadMs = spreadMs;
    if (opened !== undefined && this.#clockOffsetMs === undefined) {
      this.#clockOffsetMs = (nowMs ?? Date.now()) - performance.now();
      if (nowMs !== undefined) this.creditStepBytes = 32 * 1024;
      this.#planRenewal();
    }
    this.#channels.get(opened ?? notice.refused ?? notice.close ?? notice.credit ?? 0)?.notified(notice);
  }
}
