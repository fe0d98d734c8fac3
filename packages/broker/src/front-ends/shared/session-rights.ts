import { isDeepStrictEqual } from 'node:util';
import type { Watch } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity, Rule, Target } from '../../common/contract/gate.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { permissionOf } from '../../common/contract/users.ts';
import { type CloseCode, closeCodes } from './close-codes.ts';

export type SessionRule = readonly [Rule, Target];

/** A socket, channel or event stream. */
export interface GuardedSession {
  readonly caller: Caller;
  /** It has lost its permission, so its client will not return. */
  isForbidden?: boolean;
  /** Its token or its permission no longer holds, so the commands that still wait are not run. */
  isDismissed?: boolean;
  /** What waits goes out first, and then the reason. */
  close(code: CloseCode, reason: string): void;
}

/** The readers of a topic share its rules. */
const ofReaders = new WeakMap<TopicName, readonly SessionRule[]>();

export function readerRules(topic: TopicName): readonly SessionRule[] {
  return ofReaders.getOrInsertComputed(topic, () => [['consumer', { ...clientTarget(topic), isReader: true }]]);
}

export function clientTarget(topic: TopicName): Target {
  return { tenant: topic.tenant, namespaceName: topic.namespaceName, topic, isClientUse: true };
}

/** Closes a socket or stream when its token expires or is revoked. */
export function watchToken(gate: BrokerGate, session: GuardedSession, identity: Identity): Watch {
  return gate.watch(identity, (why) => {
    gate.audit.refused({ caller: session.caller, action: 'stay-connected' }, authErrors.REFUSED);
    session.isDismissed = true;
    session.close(closeCodes.policyViolation, why);
  });
}

/** Closes a session when the permissions with which it was opened no longer hold. */
export class SessionRights {
  readonly #session: GuardedSession;
  readonly #identity: Identity;
  readonly #rules: readonly SessionRule[];
  readonly #watches: readonly Watch[];

  constructor(gate: BrokerGate, session: GuardedSession, identity: Identity, rules: readonly SessionRule[]) {
    this.#session = session;
    this.#identity = identity;
    this.#rules = rules;
    this.#watches = (identity.role === undefined ? [] : rules).map(([rule, target]) =>
      gate.watchPermission(rule, identity, target, (why) => {
        const { topic, subscription } = target;
        gate.audit.refused({ caller: session.caller, action: 'stay-connected', target: { topic: topic?.full, subscription } }, authErrors.FORBIDDEN);
        session.isForbidden = true;
        session.isDismissed = true;
        session.close(closeCodes.policyViolation, why);
      }),
    );
  }

  /** The client has shown a new token. If that says anything else about this session, the client has to open it again. */
  renewed(identity: Identity): void {
    if (identity !== this.#identity && !isDeepStrictEqual(this.#rightsOf(identity), this.#rightsOf(this.#identity)))
      this.#session.close(closeCodes.serviceRestart, 'the new token has other permissions: connect again');
  }

  stop(): void {
    for (const watch of this.#watches) watch.stop();
  }

  #rightsOf({ roles, user }: Identity): unknown {
    const permissions = this.#rules.map(
      ([rule, { topic }]) => user && topic && permissionOf(user, topic, rule === 'producer' ? 'produce' : 'consume'),
    );
    return [roles, user?.limits, permissions];
  }
}
