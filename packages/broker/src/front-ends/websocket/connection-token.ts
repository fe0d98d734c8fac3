import type { Watch } from '@daybook/metadata';
import type { Logger } from '@daybook/runtime';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import { hostOf } from '../shared/access.ts';
import { statusOf } from '../shared/error-mapping.ts';
import { jsonText } from '../shared/octet-texts.ts';
import { watchToken } from '../shared/session-rights.ts';
import { holds } from './holds.ts';
import { tokenIn } from './renewal-frame.ts';
import type { ClientSession } from './session-socket.ts';

const renewed = '{"authenticated":true}';
const answerStart = '{"authenticated":';

export interface ConnectionTokenParts {
  readonly gate: BrokerGate;
  readonly session: ClientSession;
  readonly logger: Pick<Logger, 'error'>;
  readonly identity: Identity;
  /** A new token is good; the frame is the one that it came in. */
  renewed(identity: Identity): void;
}

/** The token of a client's socket. When it expires or is revoked the socket ends, unless the client has shown another one before. */
export class ConnectionToken {
  readonly #parts: ConnectionTokenParts;
  #watch: Watch;

  constructor(parts: ConnectionTokenParts) {
    this.#parts = parts;
    this.#watch = watchToken(parts.gate, parts.session, parts.identity);
  }

  /** A refusal changes nothing: the old token is as good as it was. The socket is not read meanwhile, so tokens apply in order. */
  async renew(frame: Buffer): Promise<void> {
    const { gate, session, logger, identity: before } = this.#parts;
    session.hold(holds.token);
    try {
      const token = tokenIn(frame);
      const identity = await gate.identify({ token, address: hostOf(session.caller) });
      if (identity.role !== before.role)
        throw authErrors.REFUSED(`the token is for "${identity.role}", but this connection is authenticated as "${before.role}"`);
      if (session.isEnded) return;
      this.#watch.stop();
      this.#watch = watchToken(gate, session, identity);
      session.send(renewed);
      this.#parts.renewed(identity);
    } catch (error) {
      gate.audit.refused({ caller: session.caller, action: 'authenticate' }, error);
      const isExpected = statusOf(error) !== undefined;
      if (!isExpected) logger.error({ error }, 'a token could not be checked');
      session.send(
        `${answerStart}false,"reason":${jsonText(isExpected ? (error as Error).message : 'an unexpected error, see the log of the broker')}}`,
      );
    } finally {
      session.release(holds.token);
    }
  }

  end(): void {
    this.#watch.stop();
  }
}
