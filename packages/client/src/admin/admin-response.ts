import { ClientError } from '../base/errors.ts';
import { foreignResponse, reasonIn } from '../base/refusal.ts';
import type { ClientOptions, PlainRequest, PlainResponse } from '../base/types.ts';

/** Exactly how brokers label text. */
const brokerTextType = 'text/plain; charset=utf-8';

const redirectsMax = 20;

/** Follows redirects, except those that would turn a POST into a GET, whose response would pass for the POST's. */
export async function responseTo(
  send: NonNullable<ClientOptions['fetch']>,
  url: string,
  request: PlainRequest,
  redirectsCount = 0,
): Promise<PlainResponse> {
  if (request.method !== 'POST') return await send(url, request);
  const response = await send(url, { ...request, redirect: 'manual' });
  const location = [307, 308].includes(response.status) && redirectsCount < redirectsMax && response.headers?.get('location');
  if (!location) return response;
  const next = new URL(location, url);
  // As in `fetch`, the token stays with its origin.
  const { authorization: _token, ...others } = request.headers;
  return await responseTo(send, next.href, next.origin === new URL(url).origin ? request : { ...request, headers: others }, redirectsCount + 1);
}

/** Returns parsed JSON, text, or undefined for an empty body. Throws `REFUSED` for a broker's refusal, and `UNREACHABLE` if no broker has responded. */
export async function resultOf(response: PlainResponse, request: { method: string; url: string; path: string }): Promise<unknown> {
  const { ok, status, statusText } = response;
  const text = await response.text();
  // A custom `fetch` may hide the headers.
  const type = response.headers?.get('content-type') ?? (/^\s*</.test(text) ? 'text/html' : brokerTextType);
  if (!ok) {
    // As in Pulsar, an unreadable request body is refused in plain text.
    const reason = reasonIn(text) ?? (status === 400 && type === brokerTextType && text !== '' ? text : undefined);
    if (reason !== undefined || (request.method === 'HEAD' && status >= 400 && type === 'application/json'))
      throw new ClientError('REFUSED', reason || statusText, status);
    throw foreignResponse(request.url, status, text);
  }
  if (text === '') return undefined;
  try {
    return JSON.parse(text);
  } catch {
    if (mayReturnText(request, type)) return text;
    throw foreignResponse(request.url, status, text);
  }
}

function mayReturnText({ method, path }: { method: string; path: string }, type: string): boolean {
  if (type === 'application/octet-stream') return true;
  if (method === 'PUT' || method === 'POST') return false;
  if (/^\/(console|admin\/v2\/docs)\b/.test(path)) return true;
  if (/^\/(admin|lookup)\//.test(path)) return type === brokerTextType;
  return !type.startsWith('text/html');
}
