import { recentValues } from '@daybook/runtime/internal';
import type { MessageIds } from '../../common/contract/topic.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';

const batchesMax = 1000;
const deliveriesPerBatchMax = 8;

/**
 * Go's client acknowledges a batched message by naming all messages of that delivery that it has acknowledged so far, also
 * those of aborted transactions. A transaction must take only the new one, or its commit would lose the others.
 */
export class AccumulatedAcks {
  /** For each recent batch, the last set of each of its deliveries, with a bit per message. */
  readonly #sets = recentValues<bigint[]>(batchesMax);

  /** The index of the message that this acknowledgement adds; undefined if that cannot be determined. */
  added(id: MessageIds, batchSize: number): number | undefined {
    const key = positionText(id);
    const all = (1n << BigInt(batchSize)) - 1n;
    const set = id.batchIndexes === undefined ? all : bitsOf(id.batchIndexes, batchSize);
    const known = this.#sets.get(key) ?? [];
    const [previous, other] = new Set([0n, ...known].filter((one) => (one & set) === one && isOneBit(set ^ one)));
    const isCertain = previous !== undefined && other === undefined;
    if (isCertain && previous !== 0n) known.splice(known.indexOf(previous), 1);
    if (set !== all) known.push(set);
    if (known.length > 0) this.#sets.set(key, known.slice(-deliveriesPerBatchMax));
    else this.#sets.delete(key);
    return isCertain ? (set ^ previous).toString(2).length - 1 : undefined;
  }
}

function bitsOf(indexes: readonly number[], size: number): bigint {
  const digits = Buffer.alloc(size, '0');
  for (const index of indexes) if (index < size) digits.write('1', size - 1 - index);
  return BigInt(`0b${digits}`);
}

function isOneBit(bits: bigint): boolean {
  return bits !== 0n && (bits & (bits - 1n)) === 0n;
}
