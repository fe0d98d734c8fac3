import { brokerUrl, token, topicPath } from './rest.js';

/** Opens a WebSocket of the broker that this page came from. Rejects with words when it is refused. */
export async function openSocket(
  kind: 'producer' | 'consumer',
  topic: string,
  options: { subscription?: string; query?: Record<string, string> },
): Promise<WebSocket> {
  const { subscription, query = {} } = options;
  const path = topicPath(topic, ...(subscription === undefined ? [] : [subscription]));
  const url = brokerUrl(`/ws/v2/${kind}/${path}?${new URLSearchParams(query)}`).replace(/^http/, 'ws');
  const shown = token.get();
  const socket = new WebSocket(url, shown === null ? [] : ['daybook', `daybook.token.${shown}`]);
  await new Promise<void>((resolve, reject) => {
    socket.onopen = () => resolve();
    socket.onerror = () =>
      reject(
        new Error(
          `The broker refused to ${kind === 'producer' ? 'accept messages for' : 'read'} ${topic}. Check permissions, limits and conflicting clients.`,
        ),
      );
  });
  return socket;
}

/** What the other side says, one after another; `undefined` when nothing came for so long. Rejects when the socket ends. */
export class Frames {
  readonly #waiting: string[] = [];
  #ended: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(socket: WebSocket) {
    socket.onmessage = ({ data }) => {
      this.#waiting.push(String(data));
      this.#wake?.();
    };
    socket.onclose = ({ reason }) => {
      this.#ended = new Error(reason || 'The connection to the broker closed.');
      this.#wake?.();
    };
  }

  async next(patienceMs: number): Promise<string | undefined> {
    if (this.#waiting.length === 0 && this.#ended === undefined) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, patienceMs);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    const frame = this.#waiting.shift();
    if (frame === undefined && this.#ended !== undefined) throw this.#ended;
    return frame;
  }
}
