// The fallback for brokers of release 0.1.0, which only know Pulsar's text frames, with one message in each.
import { type Listed, listedIn, type MessageOwner, ReceivedMessage } from './message.js';
import type { Answer } from './message-batch.js';
import type { Socket } from './socket.js';

type TextAnswer = Answer & { context?: string };

export function refusesBinaryFrames(answer: Answer | Answer[]): boolean {
  return !Array.isArray(answer) && answer.result === 'send-error:3' && /text frame/i.test(answer.errorMsg ?? '');
}

/** Sends the messages of binary frames as text frames, and groups the receipts by binary frame again. */
export class TextPublisher {
  /** By frame number, oldest first. A refusal can overtake earlier receipts. */
  readonly #pending = new Map<number, { answers: Answer[]; missingCount: number }>();
  #nextNumber = 0;

  send(socket: Socket, frame: Uint8Array): void {
    const number = this.#nextNumber++;
    const messages = listedIn(frame, (listed, payload) => ({ ...listed, size: undefined, sequenceId: undefined, payload: toBase64(payload) }));
    this.#pending.set(number, { answers: [], missingCount: messages.length });
    for (const [index, message] of messages.entries()) socket.send(JSON.stringify({ ...message, context: `${number}.${index}` }));
  }

  /** Returns the receipts of the frames that are now complete, in order. */
  answered(answer: TextAnswer): Answer[][] {
    const [number = -1, index = 0] = answer.context?.split('.').map(Number) ?? [];
    const frame = this.#pending.get(number);
    if (frame === undefined) return [];
    frame.answers[index] = answer;
    frame.missingCount--;
    const complete: Answer[][] = [];
    for (const [oldest, { answers, missingCount }] of this.#pending) {
      if (missingCount > 0) break;
      this.#pending.delete(oldest);
      complete.push(answers);
    }
    return complete;
  }
}

/** Undefined if the frame is not a message. */
export function messageInText(text: string, owner: MessageOwner): ReceivedMessage | undefined {
  const { payload, ...listed } = JSON.parse(text) as Listed & { payload?: string };
  if (payload === undefined) return undefined;
  const bytes = Uint8Array.from(atob(payload), (character) => character.charCodeAt(0));
  return new ReceivedMessage(listed, bytes, owner);
}

/** Splits a command that acknowledges several messages into one command for each. */
export function singleCommands(command: string): string[] {
  const { messageIds } = JSON.parse(command) as { messageIds?: string[] };
  return messageIds?.map((messageId) => JSON.stringify({ messageId })) ?? [command];
}

function toBase64(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += 0x8000) text += String.fromCharCode(...bytes.subarray(at, at + 0x8000));
  return btoa(text);
}
