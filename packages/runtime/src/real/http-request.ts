import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';

export interface HttpRequest extends RequestOptions {
  readonly body?: string | Buffer | undefined;
  /** A longer response is cut off at about this size. */
  readonly bytesMax?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly statusText: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/**
 * Sends one request, on a connection of its own unless an `agent` is given, and follows no redirect. Node's `fetch` takes
 * longer to load than a short command runs, and has no option for the certificates to trust.
 */
export async function httpRequest(url: string, { body, bytesMax = Number.POSITIVE_INFINITY, ...options }: HttpRequest): Promise<HttpResponse> {
  const { request } = await (url.startsWith('https:') ? import('node:https') : import('node:http'));
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { agent: false, ...options }, resolve)
      .on('error', reject)
      .end(body);
  });
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of response as AsyncIterable<Buffer>) {
    parts.push(part);
    bytes += part.length;
    if (bytes > bytesMax) break;
  }
  return { status: response.statusCode ?? 0, statusText: response.statusMessage ?? '', headers: response.headers, body: Buffer.concat(parts) };
}
