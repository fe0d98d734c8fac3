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

/** Sends an unsolicited frame, unless an older broker may be in between, which would mistake it for a receipt or message. */
export function sendNotice({ broker, session }: SessionParts, notice: string): void {
  if (broker.features.supports('webSocketNotices')) session.send(notice);
}
