import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { TopicName } from '@daybook/proto';
import { encodeMessage, topicUrlPath } from '@daybook/proto';
import type { ToBrokers } from '../contract/broker.js';
import type { Letter, Letterbox, MessageRef, Sender } from '../contract/dead-letters.js';
import { topicErrors } from '../contract/errors.js';
import { Refused } from './error-mapping.js';
import { forwardedHeaders, readRefusal } from './forward.js';

const deadlineMs = 30_000;

/** The body of the internal `letters` route: either `wanted` or `letters`. */
export interface LettersBody {
  readonly sender: Sender;
  readonly wanted?: readonly string[];
  /** `entry` is the message in its stored form, in base64. */
  readonly letters?: readonly { readonly position: MessageRef; readonly entry: string }[];
}

export interface RemoteLetterboxParts {
  readonly brokerId: string;
  /** The broker that serves the target. */
  readonly ownerId: string;
  /** This broker's token; undefined without authentication. */
  ownToken(): Promise<string | undefined>;
  readonly toBrokers: ToBrokers;
}

/** Calls the letterbox of another broker. Messages travel in their stored form, so no metadata is lost. */
export class RemoteLetterbox implements Letterbox {
  readonly #parts: RemoteLetterboxParts;

  constructor(parts: RemoteLetterboxParts) {
    this.#parts = parts;
  }

  async arrived(target: TopicName, sender: Sender, wanted: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    return new Set(JSON.parse(await this.#post(target, { sender, wanted: [...wanted] })) as string[]);
  }

  async send(target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<void> {
    await this.#post(target, {
      sender,
      letters: letters.map(({ position, message }) => ({ position, entry: encodeMessage(message).toString('base64') })),
    });
  }

  async #post(target: TopicName, body: LettersBody): Promise<string> {
    const { brokerId, ownerId, toBrokers, ownToken } = this.#parts;
    const token = await ownToken();
    const headers = {
      'content-type': 'application/json',
      ...forwardedHeaders(brokerId, token),
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
    };
    const call = request(`http://${ownerId}/admin/v2/${topicUrlPath(target)}/internal/letters`, {
      method: 'POST',
      headers,
      timeout: deadlineMs,
      ...toBrokers,
    });
    call.once('timeout', () => call.destroy(topicErrors.UNAVAILABLE(target.full, `its broker ${ownerId} does not respond`)));
    // An error after the response has begun also ends the loop below.
    call.on('error', () => {});
    const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
    let text = '';
    for await (const part of response.setEncoding('utf8')) text += part;
    if (response.statusCode === 200) return text;
    const { reason, code } = readRefusal(text);
    throw new Refused(response.statusCode ?? 502, reason, code);
  }
}
