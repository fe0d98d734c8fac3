import type { BookieCode } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { recentMonoMs } from '@daybook/runtime/internal';
import type { BookiePool, PooledBookie } from '../bookies/bookie-pool.ts';
import { blobFor, type TurnBatch } from './turn-batch.ts';
import type { MemberIdentity, WriterEffect, WriterEvent } from './writer-state.ts';

export type SendEffect = Extract<WriterEffect<TurnBatch>, { kind: 'send' }>;

/** Who hears of the answers. */
export interface EventTaker {
  apply(event: WriterEvent<TurnBatch>): void;
}

/** The connections that the members of an ensemble are sent to, by index. */
export class MemberConnections {
  readonly #clock: Clock;
  readonly #bookies: BookiePool;
  readonly #writer: EventTaker;
  readonly #byIndex: (PooledBookie | undefined)[];

  constructor(dependencies: { readonly clock: Clock; readonly bookies: BookiePool }, writer: EventTaker, members: readonly MemberIdentity[]) {
    this.#clock = dependencies.clock;
    this.#bookies = dependencies.bookies;
    this.#writer = writer;
    this.#byIndex = members.map((member) => this.#connectionTo(member));
  }

  /** From now on, what is for `index` goes to this member: to the disks it names, or nowhere (then it is answered `UNAVAILABLE`). */
  connect(index: number, member: MemberIdentity): void {
    this.#byIndex[index] = this.#connectionTo(member);
  }

  /** Undefined when the member is not reachable under the disks it was admitted with. */
  at(index: number): PooledBookie | undefined {
    return this.#byIndex[index];
  }

  send({ index, admission, batch }: SendEffect): void {
    const connection = this.#byIndex[index];
    const blob = blobFor(batch, index);
    batch.borrowersCount = (batch.borrowersCount ?? 0) + 1;
    const answered = (code: BookieCode) => {
      // After a failure, the bytes may still wait in a socket.
      if (code === 'OK' && connection?.service.copiesBatches && !blob.isDeferredSync) (batch.borrowersCount as number)--;
      if (connection !== undefined) this.#bookies.report(connection.bookieId, code, true);
      this.#writer.apply({ kind: 'answered', index, admission, batch, code, nowMs: recentMonoMs(this.#clock) });
    };
    if (connection === undefined) this.#clock.endOfTurn(() => answered('UNAVAILABLE'));
    else connection.service.append(blob, answered);
  }

  #connectionTo(member: MemberIdentity): PooledBookie | undefined {
    const bookie = this.#bookies.get(member.bookieId);
    return bookie?.incarnation === member.incarnation ? bookie : undefined;
  }
}
