import { decodeMessageIdText, type EntryId, type LedgerId, messageIdText } from '@daybook/proto';
import type { Endpoint, NetworkModel, Peer } from './network-model.ts';

interface Claims {
  readonly sub: string;
  readonly exp: number;
  /** The keys that the user may read. */
  readonly daybook: readonly string[];
}

interface Stored {
  readonly key: string;
  readonly text: string;
}

const idOf = (index: number) => messageIdText(1 as LedgerId, index as EntryId, -1, -1, 0);
const claimsOf = (token = ''): Claims | undefined =>
  token.startsWith('x.') ? JSON.parse(Buffer.from(token.slice(2), 'base64url').toString()) : undefined;

/** Just enough of a broker for the {@link NetworkModel}: one topic, its readers and producers, and user tokens. */
export class ModelBroker implements Endpoint {
  /** Entry 0 is before the first message. */
  readonly log: Stored[] = [{ key: '', text: '' }];
  /** When each open frame has arrived. */
  readonly opensAtMs: number[] = [];
  /** Behaves as release 0.5.0, which does not tell its time. */
  isPreviousRelease = false;
  spreadMs = 1;
  readonly #model: NetworkModel;
  readonly #readers = new Set<() => void>();
  readonly #sequenceIds = new Map<string, number>();

  constructor(model: NetworkModel) {
    this.#model = model;
  }

  token(sub: string, keys: readonly string[], lifeS = 900): string {
    return `x.${Buffer.from(JSON.stringify({ sub, exp: this.#model.wallMs / 1000 + lifeS, daybook: keys })).toString('base64url')}`;
  }

  publish(key: string, text: string): void {
    this.log.push({ key, text });
    for (const feed of [...this.#readers]) feed();
  }

  accept(_url: URL, token: string | undefined, peer: Peer): ReturnType<Endpoint['accept']> {
    const first = this.#verified(token);
    if (first === undefined) return 401;
    let claims = first;
    const channels = new Map<number, (data: string | Uint8Array) => void>();
    const tell = (notice: object) => peer.send(JSON.stringify(notice));
    const watch = (watched: Claims) =>
      this.#model.after(watched.exp * 1000 - this.#model.wallMs, () => claims === watched && peer.close(1008, 'the token has expired'));
    const close = (id: number, code: number) => channels.delete(id) && tell({ close: id, code, reason: '' });
    const renew = (next: Claims | undefined) => {
      if (next === undefined) return tell({ authenticated: false, reason: 'the token has expired' });
      if (next.sub !== claims.sub) return tell({ authenticated: false, reason: `this connection is authenticated as "${claims.sub}"` });
      tell({ authenticated: true });
      if (`${next.daybook}` !== `${claims.daybook}`) for (const id of [...channels.keys()]) close(id, 1012);
      claims = next;
      watch(claims);
    };
    const open = (id: number, path: string) => {
      const query = new URLSearchParams(path.slice(path.indexOf('?')));
      this.opensAtMs.push(this.#model.nowMs);
      tell({ opened: id, origins: false, ...(!this.isPreviousRelease && { nowMs: this.#model.wallMs, spreadMs: this.spreadMs }) });
      const isOpen = () => channels.has(id) && !peer.isClosed;
      channels.set(id, () => {});
      channels.set(id, path.includes('/producer/') ? this.#producer(id, query, peer) : this.#reader(id, query, peer, claims.daybook, isOpen));
    };
    watch(claims);
    return (data) => {
      if (typeof data !== 'string') return channels.get(Buffer.from(data).readUInt32BE(data.length - 4))?.(data.subarray(0, -4));
      if (data === 'ping') return peer.send('pong');
      if (!data.endsWith('}')) return channels.get(Number(data.split('#')[1]))?.(data);
      const frame = JSON.parse(data);
      if (frame.type === 'authenticate') renew(this.#verified(frame.token));
      else if (frame.open === undefined) close(frame.close ?? frame.abort, 1000);
      else open(frame.open, frame.path);
    };
  }

  #verified(token: string | undefined): Claims | undefined {
    const claims = claimsOf(token);
    return claims !== undefined && claims.exp * 1000 > this.#model.wallMs ? claims : undefined;
  }

  #reader(id: number, query: URLSearchParams, peer: Peer, keys: readonly string[], isOpen: () => boolean) {
    const start = String(query.get('messageId'));
    let at = start === 'earliest' ? 0 : start === 'latest' ? this.log.length - 1 : Number(decodeMessageIdText(start).entryId);
    if (query.get('tellStart') === 'true') peer.send(`{"start":"${idOf(at)}"}#${id}`);
    const feed = () => {
      if (!isOpen()) {
        this.#readers.delete(feed);
        return;
      }
      while (at < this.log.length - 1) {
        const { key, text } = this.log[++at] as Stored;
        const list = JSON.stringify([{ messageId: idOf(at), key, size: text.length, publishTime: '2027-01-01T00:00:00Z' }]);
        const frame = Buffer.from(`....${list}${text}....`);
        frame.writeUInt32BE(list.length);
        frame.writeUInt32BE(id, frame.length - 4);
        if (keys.includes(key)) peer.send(frame);
      }
    };
    this.#readers.add(feed);
    feed();
    return (command: string | Uint8Array) => String(command).includes('isCaughtUp') && peer.send(`{"caughtUp":true}#${id}`);
  }

  #producer(id: number, query: URLSearchParams, peer: Peer) {
    const name = String(query.get('producerName'));
    return (data: string | Uint8Array) => {
      const frame = Buffer.from(data);
      let at = 4 + frame.readUInt32BE();
      const list: { size: number; key: string; sequenceId?: number }[] = JSON.parse(frame.toString('utf8', 4, at));
      let sequenceId = 0;
      for (const { size, key, sequenceId: own } of list) {
        sequenceId = own ?? sequenceId + 1;
        at += size;
        if (sequenceId <= (this.#sequenceIds.get(name) ?? 0)) continue;
        this.#sequenceIds.set(name, sequenceId);
        this.publish(key, frame.toString('utf8', at - size, at));
      }
      peer.send(`{"credit":${id},"bytes":${frame.length}}`);
      peer.send(`${JSON.stringify(list.map(() => ({ result: 'ok', messageId: idOf(0) })))}#${id}`);
    };
  }
}
