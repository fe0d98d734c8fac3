import type { Handle, HandleState, ReceiverEvents } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Session } from '../../model/reading/sessions.ts';
import type { World } from '../../world.ts';

const tellsState = defineCheck('handle-state', 'client.md', '`closed` and `failed` are final, and `error` says why a handle has failed.');

const tellsNotices = defineCheck('handle-notice', 'client.md', 'reports what happens to the connections of all handles.');

const successors: Readonly<Record<HandleState, readonly HandleState[]>> = {
  connecting: ['connected', 'closed', 'failed'],
  connected: ['reconnecting', 'closed', 'failed'],
  reconnecting: ['connected', 'closed', 'failed'],
  closed: [],
  failed: [],
};

/** Checks every change of a new handle's state. Call the result when the handle has ended. */
export function watchState(world: World, name: string, handle: Handle): () => void {
  let before = handle.state;
  handle.on('state', (state) => {
    const isRight = successors[before].includes(state) && state === handle.state && (state !== 'failed' || handle.error !== undefined);
    world.check(tellsState, isRight, () => `${name} went from ${before} to ${state}, with the error ${handle.error}`);
    before = state;
  });
  return () => void world.check(tellsState, successors[before].length === 0, () => `${name} has ended, and was last told to be ${before}`);
}

/** Other checks judge the notices that the client reports, so a handle's events must be among those. */
export function watchNotices(world: World, session: Session, name: string, handle: Handle<ReceiverEvents>): void {
  for (const kind of ['gap', 'reset'] as const) {
    const isReported = (): boolean => session.notices.some((notice) => notice.kind === kind && notice.atMs === world.nowMs);
    handle.on(kind, () => queueMicrotask(() => world.check(tellsNotices, isReported(), () => `only ${name} got the event ${kind}`)));
  }
}
