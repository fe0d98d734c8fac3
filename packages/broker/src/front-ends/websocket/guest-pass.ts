import type { Watch } from '@daybook/metadata';
import type { Logger } from '@daybook/runtime';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { Gate, Identity, Rule, Target } from '../../common/contract/gate.js';
import type { Caller } from '../../common/contract/topic.js';
import { allOf } from '../../common/contract/watches.js';
import { type CloseCode, closeCodes } from '../shared/close-codes.js';
import { statusOf } from '../shared/error-mapping.js';
import { jsonText } from './answer-frames.js';

const kind = 'authenticate';
const quotedKind = Buffer.from(`"${kind}"`);
/** The third byte of `{"payload"` and `{"messageId"`, with which nearly all frames begin: those cost a look at it and no more. */
const usualThirdBytes = new Set(Buffer.from('pm'));
const openingBrace = 0x7b;
const renewed = '{"authenticated":true}';
const answerStart = '{"authenticated":';

/** Whether a client shows a new token: `{"type":"authenticate","token":"..."}`, an addition to Pulsar's frames. */
export function isRenewal(frame: Buffer): boolean {
  if (frame[0] !== openingBrace || usualThirdBytes.has(frame[2] ?? 0)) return false;
  return frame.includes(quotedKind) && membersOf(frame)?.type === kind;
}

export interface GuestPassParts {
  readonly gate: Gate;
  readonly session: { readonly caller: Caller; readonly isEnded: boolean; send(octets: string): void; close(code: CloseCode, reason: string): void };
  readonly logger: Pick<Logger, 'error'>;
  readonly identity: Identity;
  /** The socket closes when its role no longer passes one of these. */
  readonly rules: readonly (readonly [Rule, Target])[];
  /** Rejects when this role may not have what the socket is for. */
  check(identity: Identity): Promise<void>;
  /** A new token is good; the frame is the one that it came in. */
  renewed(token: string, frame: Buffer): void;
}

/** By what right a client's socket is open. When its token expires or is revoked the socket ends, unless the client has shown another one before. */
export class GuestPass {
  readonly #parts: GuestPassParts;
  #watch: Watch;

  constructor(parts: GuestPassParts) {
    this.#parts = parts;
    this.#watch = this.#watchOver(parts.identity);
  }

  /** A refusal changes nothing: the old token is as good as it was. */
  async renew(frame: Buffer): Promise<void> {
    const { gate, session, logger, identity: before, check } = this.#parts;
    try {
      const token = tokenIn(frame);
      const identity = await gate.identify({ token, address: hostOf(session.caller) });
      if (identity.role !== before.role)
        throw authErrors.REFUSED(`the token is for "${identity.role}", but this connection is authenticated as "${before.role}"`);
      await check(identity);
      if (session.isEnded) return;
      this.#watch.stop();
      this.#watch = this.#watchOver(identity);
      this.#parts.renewed(token, frame);
      session.send(renewed);
    } catch (error) {
      gate.audit.refused({ caller: session.caller, action: 'authenticate' }, error);
      const isExpected = statusOf(error) !== undefined;
      if (!isExpected) logger.error({ error }, 'a token could not be checked');
      session.send(
        `${answerStart}false,"reason":${jsonText(isExpected ? (error as Error).message : 'an unexpected error, see the log of the broker')}}`,
      );
    }
  }

  end(): void {
    this.#watch.stop();
  }

  #watchOver(identity: Identity): Watch {
    const { gate, session, rules } = this.#parts;
    const close =
      (refusal: { readonly code: string }, { topic, subscription }: Target) =>
      (why: string) => {
        gate.audit.refused({ caller: session.caller, action: 'stay-connected', target: { topic: topic?.full, subscription } }, refusal);
        session.close(closeCodes.policyViolation, why);
      };
    const permissions = rules.map(([rule, target]) => gate.watchPermission(rule, identity, target, close(authErrors.FORBIDDEN, target)));
    return allOf([gate.watch(identity, close(authErrors.REFUSED, {})), ...permissions]);
  }
}

/** As the gate counts bad tokens by it: without the port. */
function hostOf({ address }: Caller): string {
  return address.slice(1, address.lastIndexOf(':'));
}

function membersOf(frame: Buffer): { readonly type?: unknown; readonly token?: unknown } | undefined {
  try {
    return JSON.parse(frame.toString('utf8'));
  } catch {
    // Whoever takes all other frames says what is wrong with it.
    return undefined;
  }
}

function tokenIn(frame: Buffer): string {
  const token = membersOf(frame)?.token;
  if (typeof token !== 'string') throw authErrors.REFUSED(`a frame of type "${kind}" requires a "token" string`);
  return token;
}
