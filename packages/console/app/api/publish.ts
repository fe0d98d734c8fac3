import { decodeMessageIdText } from '@daybook/proto/browser';
import type { TopicExplanation } from '../../src/answers.js';
import { brokerUrl } from './broker-url.js';
import { currentToken } from './credentials.js';
import { mergeExplanations } from './partitions.js';
import { adminPath, call, topicPath } from './rest.js';
import { schemasOf } from './schemas.js';

export interface NewMessage {
  /** Text. */
  readonly payload: string;
  readonly key?: string;
  readonly properties: Readonly<Record<string, string>>;
  readonly deliverAfterMs?: number;
}

const receiptWaitMs = 40_000;
/** Browsers hide why a handshake failed. With this protocol, the broker accepts it and then closes with the reason. */
const refusalProtocol = 'daybook.refusal';

/** Returns the message's position. REST encodes with the topic's schema. */
export async function publish(topic: string, message: NewMessage): Promise<string> {
  const schemaVersion = (await schemasOf(topic)).at(-1)?.version;
  if (schemaVersion === undefined) return await publishBytes(topic, message).catch((error: Error) => throwInFull(topic, error));
  const { messagePublishResults: results } = await call<{ messagePublishResults: { messageId?: string; errorMsg?: string }[] }>(
    `/topics/${topicPath(topic)}`,
    { method: 'POST', body: { schemaVersion, messages: [message] } },
  );
  if (results[0]?.messageId === undefined) throw new Error(results[0]?.errorMsg);
  return results[0].messageId.split(':', 2).join(':');
}

/** A close frame holds 123 bytes. If a refusal was cut short, the topic's explanation may have the whole reason. */
async function throwInFull(topic: string, error: Error): Promise<never> {
  if (!error.message.endsWith('…')) throw error;
  const explanation = await call<TopicExplanation>(adminPath(topic, 'explain')).then(mergeExplanations, () => undefined);
  const reason = explanation?.publishing?.find(({ code }) => ['backlog-quota', 'tenant-quota', 'being-loaded'].includes(code));
  throw reason === undefined ? error : new Error(`${reason.text}. To continue, ${reason.wayOut}`);
}

async function publishBytes(topic: string, message: NewMessage): Promise<string> {
  const shown = await currentToken();
  const url = brokerUrl(`/ws/v2/producer/${topicPath(topic)}`).replace(/^http/, 'ws');
  const socket = new WebSocket(url, ['daybook', refusalProtocol, ...(shown === undefined ? [] : [`daybook.token.${shown}`])]);
  const payload = btoa(Array.from(new TextEncoder().encode(message.payload), (byte) => String.fromCharCode(byte)).join(''));
  const frame = await new Promise<string>((resolve, reject) => {
    const fail = (reason: string) => reject(new Error(reason));
    socket.onopen = () => socket.protocol !== refusalProtocol && socket.send(JSON.stringify({ ...message, payload }));
    socket.onmessage = ({ data }) => resolve(String(data));
    socket.onclose = ({ reason }) =>
      fail(reason.replace(/^Failed to create producer\/consumer: /, '') || 'The WebSocket connection to the broker failed.');
    setTimeout(fail, receiptWaitMs, 'The broker did not respond in time. The message may still be stored.');
  }).finally(() => socket.close());
  const { result, messageId = '', errorMsg } = JSON.parse(frame) as { result?: string; messageId?: string; errorMsg?: string };
  if (result !== 'ok') throw new Error(errorMsg ?? result);
  const { ledgerId, entryId } = decodeMessageIdText(messageId);
  return `${ledgerId}:${entryId}`;
}
