import type { IncomingMessage } from 'node:http';
import type { Device } from '../../machines/device.ts';

export interface SourceEvent {
  readonly type: string;
  readonly data: string;
  readonly lastEventId: string;
}

export interface SourceListener {
  /** The npm package `eventsource` notes an id only if its event has data. */
  readonly ignoresBareIds: boolean;
  event(event: SourceEvent): void;
  /** A connection, which was opened then, has told its position. A page cannot see that. */
  positioned(openedMs: number): void;
  /** With a status, the source has given up. Otherwise it reconnects. */
  error(status?: number): void;
}

/** An `EventSource` as the HTML standard describes it. */
export class StandardEventSource {
  readonly #device: Device;
  readonly #listener: SourceListener;
  readonly #controller: AbortController = new AbortController();
  #lastEventId: string = '';
  #retryMs: number = 3000;

  constructor(device: Device, url: string, listener: SourceListener) {
    this.#device = device;
    this.#listener = listener;
    void this.#run(url);
  }

  close(): void {
    this.#controller.abort();
  }

  async #run(url: string): Promise<void> {
    const { signal } = this.#controller;
    while (!signal.aborted) {
      const headers = { accept: 'text/event-stream', ...(this.#lastEventId && { 'last-event-id': this.#lastEventId }) };
      const response = await this.#device.request(url, { headers, signal }).catch(() => undefined);
      if (response !== undefined && response.statusCode !== 200) {
        response.on('error', () => {}).destroy();
        return this.#listener.error(response.statusCode);
      }
      if (response !== undefined) await this.#read(response);
      if (!signal.aborted) this.#listener.error();
      await this.#device.clock.sleep(this.#retryMs);
    }
  }

  #read(response: IncomingMessage): Promise<unknown> {
    const openedMs = this.#device.clock.monoMs();
    let rest = '';
    response.setEncoding('utf8').on('data', (text: string) => {
      const blocks = (rest + text).split('\n\n');
      rest = blocks.pop() as string;
      for (const block of blocks) if (!this.#controller.signal.aborted) this.#dispatch(block, openedMs);
    });
    return new Promise((resolve) => response.on('error', resolve).on('close', resolve));
  }

  #dispatch(block: string, openedMs: number): void {
    const fields = new Map(block.split('\n').map((line) => /^([^:]*):? ?(.*)$/s.exec(line)?.slice(1) as [string, string]));
    const id = fields.get('id');
    const data = fields.get('data');
    this.#retryMs = Number(fields.get('retry') ?? this.#retryMs);
    if (data !== undefined || !this.#listener.ignoresBareIds) this.#lastEventId = id ?? this.#lastEventId;
    if (id !== undefined) this.#listener.positioned(openedMs);
    if (data !== undefined) this.#listener.event({ type: fields.get('event') ?? 'message', data, lastEventId: this.#lastEventId });
  }
}
