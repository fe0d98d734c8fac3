import { type PageRequest, readPage } from '../../routing/history/history-page.ts';
import { octets } from '../../shared/octet-texts.ts';
import { gapNotice } from '../answer-frames.ts';
import type { SessionParts } from '../session-parts.ts';
import type { ConsumerParameters } from '../session-request.ts';
import type { SessionHandler } from '../session-socket.ts';

/** The client closes the session, so that a close cannot overtake the page. */
const idle: SessionHandler = { isReady: true, message() {}, binaryMessage() {}, tooLargeMessage() {}, writable() {}, closed() {} };

/** Sends one page of history. It is read during the handshake, so a failure is a refusal, which clients know how to retry. */
export async function sendPage(
  { broker, session, topic }: Pick<SessionParts, 'broker' | 'session' | 'topic'>,
  request: PageRequest,
  { subscribe: { filter }, isBinary }: ConsumerParameters,
  isOver: () => boolean,
): Promise<SessionHandler> {
  const { caller } = session;
  const account = broker.accounts.of(caller, topic.tenant);
  const { matches, before, hasMissed } = await account.inQueue('pages', () => readPage({ broker, caller, isOver }, topic, request, filter));
  const messages = matches.flatMap(({ message }) => message ?? []);
  if (hasMissed || messages.length < matches.length) session.send(gapNotice);
  if (!isBinary) for (const { size, delayMs, ...message } of messages) session.send(octets(JSON.stringify(message)));
  else if (messages.length > 0) {
    const list = Buffer.from(JSON.stringify(messages.map(({ payload, ...listed }) => listed)));
    const size = Buffer.alloc(4);
    size.writeUInt32BE(list.length);
    session.sendBinary(Buffer.concat([size, list, ...messages.map(({ payload }) => Buffer.from(payload, 'base64'))]).toString('latin1'));
  }
  session.send(JSON.stringify({ before: before ?? null }));
  return idle;
}
