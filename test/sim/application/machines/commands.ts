import { buffer } from 'node:stream/consumers';
import { applyText, exportedState, type Surroundings } from '../../../../packages/cli/src/testing/index.ts';
import type { World } from '../world.ts';
import { signToken, superuser } from './tokens.ts';

/* The code of the `daybook` commands on the operator's machine. */

export function connectionOf({ brokers }: World): { url: string; token: string } {
  return { url: brokers.map(({ url }) => url).join(), token: signToken({ sub: superuser }) };
}

export function surroundingsOf(world: World, beforeRequest?: (url: string) => Promise<void>): Surroundings {
  const device = world.device('operator');
  const fetch: Surroundings['fetch'] = async (url, init) => {
    await beforeRequest?.(url);
    const response = await device.request(url, init as RequestInit);
    const { statusCode: status = 500, statusMessage: statusText = '', headers } = response;
    const body = await buffer(response);
    const get = (name: string): string | null => headers[name]?.toString() ?? null;
    return { status, statusText, ok: status < 300, body, location: headers.location, headers: { get }, text: async () => body.toString() };
  };
  return { clock: device.clock, fetch };
}

/** Runs `daybook apply`, and returns what it prints. */
export async function apply(
  world: World,
  file: string,
  options: { prune?: boolean; dryRun?: boolean; allowDataLoss?: boolean } = {},
): Promise<string> {
  const lines: string[] = [];
  const parts = { printLine: (line = ''): void => void lines.push(line), printWarning: (): void => {}, surroundings: surroundingsOf(world) };
  await applyText(file, 'the file', { ...connectionOf(world), ...options }, parts);
  return lines.join('\n');
}

/** Runs `daybook apply --export`. */
export function exported(world: World): Promise<string> {
  return exportedState(connectionOf(world), surroundingsOf(world));
}
