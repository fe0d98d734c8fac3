import { text } from 'node:stream/consumers';
import { type DescribedRoute, describedRoutes } from '@daybook/broker/testing';
import type { World } from '../world.ts';

export interface Reply {
  readonly status: number;
  readonly body: string;
}

/** The broker's own table of routes, so that the steps cover a new route by themselves. */
export const routes: readonly DescribedRoute[] = describedRoutes();

/** A part of the path that `names` lacks is 1. */
export function pathOf({ path }: DescribedRoute, names: Readonly<Record<string, string>>): string {
  return path.replaceAll(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(names[name] ?? '1'));
}

/** Sends one request from the operator's machine. `body` is JSON text. An event stream is closed unread. */
export async function ask(world: World, method: string, url: string, token: string | undefined, body?: string): Promise<Reply> {
  const headers = { ...(token && { authorization: `Bearer ${token}` }), ...(body !== undefined && { 'content-type': 'application/json' }) };
  const response = await world.device('operator').request(url, { method, headers, body: body ?? null });
  const status = response.statusCode ?? 500;
  if (!response.headers['content-type']?.startsWith('text/event-stream')) return { status, body: await text(response) };
  response.destroy();
  return { status, body: '' };
}
