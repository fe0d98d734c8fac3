import { rest } from '../../shared/testing/front-end-under-test.ts';

/** [method, path after /admin/v2/, body, status, what the body matches] in order, against one broker. Texts are Pulsar's where it has one. */
export type Row = [string, string, string | undefined, number, unknown?];

/** A test of tap, as far as it is used here. */
interface Checks {
  equal(found: unknown, wanted: unknown, message: string): unknown;
  match(found: unknown, pattern: unknown, message: string): unknown;
  type(found: unknown, wanted: string, message: string): unknown;
}

export async function play(t: Checks, base: string, rows: readonly Row[]): Promise<void> {
  for (const [method, path, body, status, pattern] of rows) {
    const answer = await rest(base, method, path.startsWith('/') ? path : `/admin/v2/${path}`, body);
    const call = `${method} ${path} ${body ?? ''}`;
    t.equal(answer.status, status, `${call} → ${answer.text.slice(0, 200)}`);
    if (pattern !== undefined) t.match(typeof pattern === 'string' || pattern instanceof RegExp ? answer.text : answer.json, pattern, call);
    if (answer.status >= 400 && answer.status !== 400)
      t.type((answer.json as { reason?: unknown } | undefined)?.reason, 'string', `${call} has a reason`);
  }
}
