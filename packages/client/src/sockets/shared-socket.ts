import { Channel, type ChannelNotice } from './channel.js';
import { openSocket, type Socket, type SocketOptions } from './socket.js';
import { isRenewalAnswer, TokenRenewal } from './token-renewal.js';

const multiplexPath = '/ws/v2/multiplex';

export interface SharedSocketOwner {
  /** Set if tokens can be renewed. */
  readonly nextToken: (() => Promise<string | undefined>) | undefined;
  /** It takes no more channels. */
  retired(): void;
}

/** The one WebSocket that a client has to a broker. It closes with its last channel. */
export class SharedSocket {
  /** Resolves when the socket is gone, or could not be opened. */
  readonly closed: Promise<void>;
  readonly #owner: SharedSocketOwner;
  readonly #opened: Promise<Socket>;
  readonly #channels = new Map<number, Channel>();
  #lastId = 0;
  /** Channels, and calls that are about to open one. */
  #usersCount = 0;
  #token: string | undefined;
  #renewal: TokenRenewal | undefined;
  /** One token is shown at a time. */
  #showing: Promise<unknown> = Promise.resolve();
  #answered: ((isAccepted: boolean) => void) | undefined;
  #isOver = false;

  constructor(brokerUrl: string, options: SocketOptions, owner: SharedSocketOwner) {
    this.#owner = owner;
    const own = { url: brokerUrl + multiplexPath, resumeCommands: undefined, opened: () => this.#adopt(options.token) };
    this.#opened = openSocket({ ...options, ...own, begin: undefined, message: (data) => this.#received(data) });
    this.closed = this.#opened
      .then(({ closed }) => closed)
      .then(
        (end) => {
          this.#retire();
          for (const channel of [...this.#channels.values()]) channel.end(end);
        },
        () => this.#retire(),
      );
  }

  /** Undefined if this socket cannot be used with the token. Rejects if it cannot be opened. */
  async channel(brokerUrl: string, { url, token, resumeCommands }: SocketOptions): Promise<Channel | undefined> {
    this.#usersCount++;
    const socket = await this.#opened;
    const leave = (): void => {
      if (--this.#usersCount > 0) return;
      this.#retire();
      socket.close();
    };
    if (!(await this.#show(socket, token)) || this.#isOver) return void leave();
    const id = ++this.#lastId;
    const channel = new Channel(socket, id, url, () => this.#channels.delete(id) && leave());
    this.#channels.set(id, channel);
    socket.send(JSON.stringify({ open: id, path: url.slice(brokerUrl.length), origins: resumeCommands !== undefined }));
    return channel;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Resolves with whether the connection has this token now. */
  #show(socket: Socket, token: string | undefined): Promise<boolean> {
    const show = async (): Promise<boolean> => {
      if (token === this.#token) return true;
      if (this.#isOver || token === undefined) return false;
      socket.send(JSON.stringify({ type: 'authenticate', token }));
      const isAccepted = await new Promise<boolean>((resolve) => {
        this.#answered = resolve;
      });
      if (isAccepted) this.#adopt(token);
      return isAccepted;
    };
    const shown = this.#showing.then(show);
    this.#showing = shown;
    return shown;
  }

  #adopt(token: string | undefined): void {
    const { nextToken } = this.#owner;
    this.#token = token;
    this.#renewal?.stop();
    if (token === undefined || nextToken === undefined || this.#isOver) return;
    const send = (frame: string | Uint8Array): void => void this.#opened.then((socket) => this.#show(socket, JSON.parse(frame as string).token));
    this.#renewal = new TokenRenewal({ send }, token, nextToken);
  }

  #retire(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#renewal?.stop();
    this.#answered?.(false);
    this.#owner.retired();
  }

  #received(frame: string | Uint8Array): void {
    if (typeof frame !== 'string') {
      const at = frame.length - 4;
      this.#channels.get(new DataView(frame.buffer, frame.byteOffset + at).getUint32(0))?.onmessage?.({ data: frame.subarray(0, at) });
    } else if (!frame.endsWith('}')) {
      const at = frame.lastIndexOf('#');
      this.#channels.get(Number(frame.slice(at + 1)))?.onmessage?.({ data: frame.slice(0, at) });
    } else if (isRenewalAnswer(frame)) this.#answered?.(JSON.parse(frame).authenticated === true);
    else {
      const notice: ChannelNotice = JSON.parse(frame);
      this.#channels.get(notice.opened ?? notice.refused ?? notice.close ?? notice.credit ?? 0)?.notified(notice);
    }
  }
}
