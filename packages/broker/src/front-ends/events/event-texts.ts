import { isUtf8 } from 'node:buffer';
import { decodeMessageIdText } from '@daybook/proto';
import { endId } from '../shared/event-request.js';
import { gapNotice, jsonText } from '../websocket/answer-frames.js';

/** Each has a place in every event's id, and a reconnect brings that back in a header. */
export const partitionsMax = 128;
/** A stream ends after so many new partitions or segments. The next one starts without the segments that are finished. */
const addedMax = 64;

const idStart = '{"messageId":"';
const payloadStart = '","payload":"';

/** Turns a reader's text frames into events. Both are octet texts. */
export class EventTexts {
  /** For partitions without a place of their own. Undefined until the reader has told its start. */
  #start: string | undefined;
  readonly #places = new Map<number, string>();
  #placesMax = 0;
  /** One partition can deliver before the start in another is known. The reader's window bounds them. */
  #early: string[] = [];
  isAtEnd = false;

  get isIdTooLong(): boolean {
    return this.#places.size > this.#placesMax;
  }

  /** Undefined unless the frame is a message. */
  static messageIdOf(frame: string): string | undefined {
    return frame.startsWith(idStart) ? frame.slice(idStart.length, frame.indexOf('"', idStart.length)) : undefined;
  }

  of(frame: string): string {
    // At once: a client must not get an id behind the gap first.
    if (frame === gapNotice) return 'event: gap\ndata: {}\n\n';
    if (frame.startsWith('{"start"')) return this.#began(JSON.parse(frame).start);
    if (this.#start === undefined) {
      this.#early.push(frame);
      return '';
    }
    const messageId = EventTexts.messageIdOf(frame);
    if (messageId !== undefined) return `id: ${this.#after(messageId)}\ndata: ${dataOf(frame, messageId)}\n\n`;
    const { passed, endOfTopic } = JSON.parse(frame) as { passed?: string; endOfTopic?: true };
    // Without data, a client only notes the id.
    if (passed !== undefined) return `id: ${this.#after(passed)}\n\n`;
    this.isAtEnd ||= endOfTopic === true;
    return endOfTopic ? `event: end\nid: ${endId}\ndata: {}\n\n` : '';
  }

  #began(place: string): string {
    const [start = '', ...ids] = place.split(',');
    this.#start = start;
    for (const id of ids) this.#places.set(decodeMessageIdText(id).partition, id);
    this.#placesMax = this.#places.size + addedMax;
    return `id: ${place}\n\n${this.#early
      .splice(0)
      .map((frame) => this.of(frame))
      .join('')}`;
  }

  /** The id of an event is where a reader would resume. */
  #after(messageId: string): string {
    const { partition } = decodeMessageIdText(messageId);
    if (partition < 0 || this.#start !== 'earliest') return messageId;
    this.#places.set(partition, messageId);
    return `${this.#start},${[...this.#places.values()].join(',')}`;
  }
}

/** The readers of a topic usually get the same frame in a row. */
let last = { frame: '', data: '' };
const keptLengthMax = 64 * 1024;
/** JSON can make a text six times as long. */
const textBytesMax = 5 * 1024 * 1024;

/** JSON on one line, with `text` in place of a `payload` that is UTF-8. */
function dataOf(frame: string, messageId: string): string {
  if (frame === last.frame) return last.data;
  const from = idStart.length + messageId.length + payloadStart.length;
  const to = frame.indexOf('"', from);
  const payload = Buffer.from(frame.slice(from, to), 'base64');
  const data =
    payload.length <= textBytesMax && isUtf8(payload)
      ? `${idStart}${messageId}","text":${jsonText(payload.toString())}${frame.slice(to + 1)}`
      : frame;
  if (frame.length <= keptLengthMax) last = { frame, data };
  return data;
}
