import { once } from 'node:events';
import { createServer, request as forward, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Call } from './fixture.ts';

/** What is longer is all settings of the broker, and not kept. */
const answerBytesMax = 10_000;

/** Stands between pulsar-admin and a broker, and notes what they say. */
export async function startRecorder(base: string, note: (call: Call) => void) {
  const relay = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = await buffer(request);
    const { method = 'GET', url: path = '/', headers } = request;
    const { 'accept-encoding': _packed, ...plain } = headers;
    const asked = forward(base + path, { method, headers: plain });
    asked.end(body);
    const [answered] = (await once(asked, 'response')) as [IncomingMessage];
    const answer = await buffer(answered);
    const contentType = headers['content-type'];
    note({
      method,
      path,
      ...(contentType !== undefined && { contentType }),
      ...(body.length > 0 && { body: body.toString('utf8') }),
      status: answered.statusCode ?? 0,
      ...(answer.length <= answerBytesMax && { answer: answer.toString('utf8') }),
    });
    // As they came: pulsar-admin tells a message's properties from other headers by capital letters.
    response.writeHead(answered.statusCode ?? 0, answered.rawHeaders).end(answer);
  };
  // If either side aborts, pulsar-admin sees a broken connection.
  const server = createServer((request, response) => relay(request, response).catch(() => response.destroy()));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
}
