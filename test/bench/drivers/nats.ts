import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { until } from '../../cluster/processes.ts';
import type { Connection, Driver, Publisher } from './driver.ts';

type OnMessage = (payload: Buffer, replyTo: string | undefined) => void;

const newInbox = (): string => `inbox.${randomBytes(6).toString('hex')}`;

/** A JetStream stream on file storage, through the NATS text protocol. */
export class NatsDriver implements Driver {
  readonly #port: number;
  readonly #stream: string;

  constructor(url: string, stream: string) {
    this.#port = Number(new URL(url).port);
    this.#stream = stream;
  }

  async create({ isSubscribed = false } = {}): Promise<void> {
    const name = this.#stream;
    await this.#request(`STREAM.CREATE.${name}`, JSON.stringify({ name, subjects: [name], storage: 'file' }));
    const config = { durable_name: 'bench', deliver_subject: `deliver.${name}`, ack_policy: 'explicit', max_ack_pending: 1000 };
    if (isSubscribed) await this.#request(`CONSUMER.DURABLE.CREATE.${name}.bench`, JSON.stringify({ stream_name: name, config }));
  }

  remove(): Promise<void> {
    return this.#request(`STREAM.DELETE.${this.#stream}`, '');
  }

  async publisher(messageBytes: number, onReceipt: () => void): Promise<Publisher> {
    const inbox = newInbox();
    const frame = Buffer.concat([Buffer.from(`PUB ${this.#stream} ${inbox} ${messageBytes}\r\n`), randomBytes(messageBytes), Buffer.from('\r\n')]);
    const socket = await this.#subscribe(inbox, (receipt) => {
      checkAnswer(receipt);
      onReceipt();
    });
    return { send: () => send(socket, frame), close: () => socket.destroy() };
  }

  async consumer(onMessage: () => void): Promise<Connection> {
    const socket: Socket = await this.#subscribe(`deliver.${this.#stream}`, (_payload, replyTo) => {
      onMessage();
      send(socket, `PUB ${replyTo} 0\r\n\r\n`);
    });
    return { close: () => socket.destroy() };
  }

  async #request(subject: string, body: string): Promise<void> {
    const inbox = newInbox();
    const answers: Buffer[] = [];
    const socket = await this.#subscribe(inbox, (answer) => answers.push(answer));
    send(socket, `PUB $JS.API.${subject} ${inbox} ${body.length}\r\n${body}\r\n`);
    await until(`an answer to ${subject}`, 60_000, () => answers.length > 0);
    socket.destroy();
    answers.forEach(checkAnswer);
  }

  async #subscribe(subject: string, onMessage: OnMessage): Promise<Socket> {
    const socket = connect({ host: '127.0.0.1', port: this.#port, noDelay: true });
    await once(socket, 'connect');
    socket.write(`CONNECT {"verbose":false}\r\nSUB ${subject} 1\r\n`);
    let rest: Buffer = Buffer.alloc(0);
    return socket.on('data', (bytes: Buffer) => {
      rest = parse(rest.length === 0 ? bytes : Buffer.concat([rest, bytes]), socket, onMessage);
    });
  }
}

function checkAnswer(answer: Buffer): void {
  if (answer.includes('"error"')) throw new Error(`NATS: ${answer}`);
}

/** One write per turn. */
function send(socket: Socket, bytes: Buffer | string): void {
  if (socket.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => socket.uncork());
  }
  socket.write(bytes);
}

/** Returns the incomplete rest. */
function parse(bytes: Buffer, socket: Socket, onMessage: OnMessage): Buffer {
  let at = 0;
  for (let lineEnd = bytes.indexOf(0x0a); lineEnd >= 0; lineEnd = bytes.indexOf(0x0a, at)) {
    const words = bytes.toString('latin1', at, lineEnd - 1).split(' ');
    const end = lineEnd + 1 + (words[0] === 'MSG' ? Number(words.at(-1)) + 2 : 0);
    if (end > bytes.length) break;
    if (words[0] === 'MSG') onMessage(bytes.subarray(lineEnd + 1, end - 2), words.at(-2));
    else if (words[0] === 'PING') socket.write('PONG\r\n');
    else if (words[0] === '-ERR') throw new Error(`NATS: ${words.join(' ')}`);
    at = end;
  }
  return bytes.subarray(at);
}
