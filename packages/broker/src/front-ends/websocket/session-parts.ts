import type { Watch } from '@daybook/metadata';
import type { Random } from '@daybook/runtime';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { RoutesOptions } from '../routing/routes.ts';
import type { Ending } from '../routing/topic-owner.ts';
import { closeCodes } from '../shared/close-codes.ts';
import type { Turn } from '../shared/earlier-sessions.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';
import type { SessionRule } from '../shared/session-rights.ts';
import type { ClientSession, SessionHandler } from './session-socket.ts';

/** What every session works with. */
export interface SessionParts extends RoutesOptions {
  session: ClientSession;
  limits: WebSocketLimits;
  random: Random;
}

export interface Departure {
  hasLeft(): boolean;
  /** `left` may be called more than once. */
  onLeft(left: () => void): Watch;
}

/** An authenticated client that asks for a producer, consumer or reader: with a WebSocket of its own, or on a channel. */
export interface PendingSession<S extends ClientSession> extends Departure {
  readonly url: string;
  readonly identity: Identity;
  readonly caller: Caller;
  /** Another broker has checked the request and forwards it. */
  readonly isFromBroker: boolean;
  readonly tracksOrigins: boolean;
  sessionFor(tenant: string | undefined): S;
  /** Hands the whole connection to the owner of a plain topic. Without it, this broker attaches the client there. */
  forward?(brokerId: string, topic: string): Promise<void>;
  /** Has to close the handler if it throws. */
  opened(session: S, opened: OpenedSession): void;
}

export interface OpenedSession {
  readonly handler: SessionHandler;
  readonly rules: readonly SessionRule[];
  readonly turn: Turn | undefined;
  readonly uses: readonly ConnectionUse[];
  /** The broker tells the origins of message ids. */
  readonly hasOrigins: boolean;
  /** Holds the user's slots for the further topics of a list. */
  readonly listSlots?: Watch | undefined;
}

export function closeWith(session: ClientSession, { kind, reason }: Ending): void {
  session.close(closeCodes[kind === 'moved' ? 'serviceRestart' : kind], reason);
}
