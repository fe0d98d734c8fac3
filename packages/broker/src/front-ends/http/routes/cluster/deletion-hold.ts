import { deletionHoldPath, holdStateOf, returnPeriodMs } from '../../../../common/rules/deletion-hold.ts';
import { flag, object, query, type Routes, tells } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

/** The hold on automatic deletion that a reconciliation leaves. */
export function addDeletionHoldRoutes(routes: Routes, { broker, clock }: RouteContext): void {
  const { deletionHold } = broker.settings;
  const status = object('state, reconciledAtMs, untilMs');
  const answer = async (): Promise<object> => {
    const record = await deletionHold.read();
    const state = holdStateOf(record, clock.wallMs());
    if (record === undefined || state === undefined) return { state: 'none' };
    const { reconciledAtMs, releasedAtMs } = record;
    return { state, reconciledAtMs, ...(releasedAtMs !== undefined && { untilMs: releasedAtMs + returnPeriodMs }) };
  };
  const releases = tells('Resumes expiry, eviction and trimming after a reconciliation', status);
  routes
    .at(deletionHoldPath, 'superuser')
    .get('', tells('Returns whether automatic deletion is on hold after a reconciliation', status), answer)
    .delete('', { ...releases, querystring: query({ final: flag }) }, async (call) => {
      await deletionHold.release({ isFinal: call.flag('final') });
      return answer();
    });
}
