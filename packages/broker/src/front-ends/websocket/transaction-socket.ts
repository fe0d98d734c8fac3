import { partitionOf } from '@daybook/proto';
import { coordinatorOf, coordinatorsTopic } from '../../common/contract/transactions.ts';
import { clusterIdentity } from '../routing/topic-origin.ts';
import { Refused } from '../shared/error-mapping.ts';
import { membersOf } from './renewal-frame.ts';
import { Responder } from './responder.ts';
import type { SessionParts } from './session-parts.ts';
import type { SessionHandler } from './session-socket.ts';

export const transactionsPath = '/ws/v2/transactions';
const commandBytesMax = 4096;

type Parts = Pick<SessionParts, 'broker' | 'logger' | 'random' | 'session'>;

/** Begins, commits and aborts transactions. They outlive the socket, so a client can end one through another broker. */
export class TransactionSocket implements SessionHandler {
  readonly isReady = true;
  readonly #parts: Parts;
  readonly #coordinatorsCount: number;
  readonly #responder: Responder;

  constructor(parts: Parts, coordinatorsCount: number) {
    this.#parts = parts;
    this.#coordinatorsCount = coordinatorsCount;
    this.#responder = new Responder(parts);
  }

  message(data: Buffer): void {
    this.#respondTo(data.length > commandBytesMax ? {} : membersOf(data));
  }

  binaryMessage(): void {
    this.#respondTo({});
  }

  tooLargeMessage(): void {
    this.#respondTo({});
  }

  writable(): void {}

  closed(): void {}

  #respondTo({ type, txnId: id, timeoutMs, context, tellCluster, cluster }: Record<string, unknown>): void {
    const { broker, random, session } = this.#parts;
    const { transactions } = broker;
    const { role } = session.caller;
    void this.#responder.run(typeof context === 'object' ? undefined : context, async () => {
      if (type === 'begin') {
        if (timeoutMs !== undefined && typeof timeoutMs !== 'number') throw new Refused(400, 'timeoutMs must be a number');
        return {
          txnId: await transactions.call(partitionOf(coordinatorsTopic, random.u32() % this.#coordinatorsCount), 'begin', { role, timeoutMs }),
          ...(tellCluster === true && { cluster: await clusterIdentity(broker) }),
        };
      }
      if (type !== 'commit' && type !== 'abort')
        throw new Refused(
          400,
          `A command must be a text frame of at most ${commandBytesMax} bytes with a JSON object whose type is begin, commit or abort`,
        );
      if (typeof id !== 'string') throw new Refused(400, 'txnId must be the string that begin returned');
      // Every cluster counts its transactions from the same number.
      if (cluster !== undefined && cluster !== (await clusterIdentity(broker)))
        throw new Refused(409, `transaction ${id} was begun in another cluster, and its outcome is unknown here`);
      await transactions.call(coordinatorOf(id), 'end', { id, role, outcome: type === 'commit' ? 'committed' : 'aborted' });
      return { txnId: id };
    });
  }
}
