import type { Random } from '@daybook/runtime';
import type { RoutesOptions } from '../routing/routes.js';
import type { Ending } from '../routing/topic-owner.js';
import { closeCodes } from '../shared/close-codes.js';
import type { WebSocketLimits } from './limits.js';
import type { ClientSession } from './session-socket.js';

/** What every session works with. */
export interface SessionParts extends RoutesOptions {
  session: ClientSession;
  limits: WebSocketLimits;
  random: Random;
}

export function closeWith(session: ClientSession, { kind, reason }: Ending): void {
  session.close(closeCodes[kind === 'moved' ? 'serviceRestart' : kind], reason);
}
