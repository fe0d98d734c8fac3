import { isDeepStrictEqual } from 'node:util';
import type { Watch } from '@daybook/metadata';
import type { BrokerGate } from '../../cluster/auth/gate.js';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { Identity } from '../../common/contract/gate.js';
import { permissionOf } from '../../common/contract/users.js';
import { closeCodes } from '../shared/close-codes.js';
import type { SessionRule } from './session-rules.js';
import type { ClientSession } from './session-socket.js';

/** Closes a session when the permissions with which it was opened no longer hold. */
export class SessionRights {
  readonly #session: Pick<ClientSession, 'caller' | 'close' | 'isForbidden'>;
  readonly #identity: Identity;
  readonly #rules: readonly SessionRule[];
  readonly #watches: readonly Watch[];

  constructor(gate: BrokerGate, session: Pick<ClientSession, 'caller' | 'close' | 'isForbidden'>, identity: Identity, rules: readonly SessionRule[]) {
    this.#session = session;
    this.#identity = identity;
    this.#rules = rules;
    this.#watches = (identity.role === undefined ? [] : rules).map(([rule, target]) =>
      gate.watchPermission(rule, identity, target, (why) => {
        const { topic, subscription } = target;
        gate.audit.refused({ caller: session.caller, action: 'stay-connected', target: { topic: topic?.full, subscription } }, authErrors.FORBIDDEN);
        session.isForbidden = true;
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
