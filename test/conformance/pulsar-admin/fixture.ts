import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** In the source, not beside the built program. */
export const folder = fileURLToPath(new URL('./fixtures/', import.meta.url));

/** An HTTP request that pulsar-admin made, and what Pulsar said. */
export interface Call {
  method: string;
  path: string;
  contentType?: string;
  body?: string;
  status: number;
  answer?: string;
}

export interface Answer {
  command: string;
  printed: string;
  calls: Call[];
}

export function commands(): string[] {
  const lines = readFileSync(`${folder}commands.txt`, 'utf8').split('\n');
  return lines.filter((line) => line !== '' && !line.startsWith('#'));
}

/** With the names that the fixture has for what differs from run to run. */
export const filled = (text: string, ledger: string): string => text.replaceAll('{ledger}', ledger).replaceAll('{folder}/', folder);

export function recordedAnswers(): Answer[] {
  const lines = readFileSync(`${folder}answers.jsonl`, 'utf8').trim().split('\n');
  return lines.map((line) => JSON.parse(line) as Answer);
}

export function record(answers: readonly Answer[]): void {
  writeFileSync(`${folder}answers.jsonl`, answers.map((answer) => `${JSON.stringify(answer)}\n`).join(''));
}

/** What the script finds: a topic with five messages, none of them consumed by "report". Resolves to their ledger. */
export async function prepare(base: string): Promise<string> {
  const topic = 'persistent/public/default/visits';
  const call = async (method: string, path: string, body?: unknown): Promise<unknown> => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${base}${path}`, { method, headers, ...(body !== undefined && { body: JSON.stringify(body) }) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  };
  await call('PUT', `/admin/v2/${topic}`);
  await call('PUT', `/admin/v2/${topic}/subscription/report`, 'earliest');
  const messages = [{ payload: 'a' }, { payload: 'b', key: 'k', properties: { page: 'home' } }, { payload: 'c' }, { payload: 'd' }, { payload: 'e' }];
  const { messagePublishResults } = (await call('POST', `/topics/${topic}`, { messages, valueSchema: '{"type":"STRING"}' })) as {
    messagePublishResults: { messageId: string }[];
  };
  return (messagePublishResults[0]?.messageId ?? '').split(':')[0] as string;
}
