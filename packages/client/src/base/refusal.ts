import { ClientError } from './errors.ts';

const excerptLengthMax = 200;

/** A broker's refusal of a socket or channel. */
export interface Refusal {
  readonly status: number;
  readonly reason: string;
}

export function refusalOf(url: string, status: number, reason: string): ClientError {
  return new ClientError('REFUSED', `${new URL(url).pathname} was refused with ${status}: ${reason}`, status);
}

/** The reason in a broker's refusal, which is `{"reason":"…"}` with an optional string `code`. Undefined for any other body. */
export function reasonIn(body: string): string | undefined {
  // From a broker that still waits for its metadata store.
  if (body.startsWith('not ready: ')) return body.trim();
  try {
    const { reason, code = '', ...others } = JSON.parse(body) as Record<string, unknown>;
    return typeof reason === 'string' && typeof code === 'string' && Object.keys(others).length === 0 ? reason : undefined;
  } catch {
    return undefined;
  }
}

/** A response that no broker has sent, such as a proxy's error page or redirect. Another attempt may reach a broker. */
export function foreignResponse(url: string, status: number, body: string): ClientError {
  const excerpt = body
    .slice(0, 4096)
    .replace(/<[^>]*>/g, ' ')
    .replace(/\s+/g, ' ')
    .trim()
    .slice(0, excerptLengthMax);
  // Browsers report a redirect that is not followed as status 0.
  const what = status === 0 || (status >= 300 && status < 400) ? 'a redirect' : `status ${status}${excerpt && ` (${excerpt})`}`;
  const text = `${new URL(url).origin} responded with ${what}, which is not from a Daybook broker: check the URL and any proxy in between`;
  return new ClientError('UNREACHABLE', text, status || undefined);
}
