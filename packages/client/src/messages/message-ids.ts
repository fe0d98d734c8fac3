import { badArgument } from '../base/errors.ts';

/** A message's place. `partition` is -1 if there is none or it is unknown, and `index` is -1 outside a batch. */
export interface Place {
  readonly ledger: number;
  readonly entry: number;
  readonly partition: number;
  /** A cursor lies half a step before its message. */
  readonly index: number;
}

const inNumbers = /^(@?)(\d+):(\d+)(?::(-?\d+))?(?::(-?\d+))?$/;

/** An id in base64 is Pulsar's `MessageIdData`, whose fields 1 to 4 are varints. A negative one has all 64 bits. */
function fieldsOf(id: string): number[] {
  const bytes = atob(id);
  const fields: number[] = [];
  for (let at = 0, tag = bytes.charCodeAt(0); tag <= 0x20 && tag % 8 === 0; tag = bytes.charCodeAt(++at)) {
    let value = 0;
    let scale = 1;
    do {
      value += (bytes.charCodeAt(++at) & 0x7f) * scale;
      scale *= 0x80;
    } while (bytes.charCodeAt(at) >= 0x80);
    fields[tag / 8] = value > 2 ** 63 ? -1 : value;
  }
  return fields;
}

/** A message's id is asked for several times in a row. */
let lastId = '';
let lastPartition = -1;

/** For an id in base64. */
export function partitionIn(id: string): number {
  if (id !== lastId) {
    lastId = id;
    lastPartition = fieldsOf(id)[3] ?? -1;
  }
  return lastPartition;
}

export function placeOf(id: string): Place {
  const [, gap, ledger, entry, third = -1, fourth] = inNumbers.exec(id) ?? [];
  if (ledger !== undefined) {
    const position = { ledger: Number(ledger), entry: Number(entry) };
    if (fourth !== undefined) return { ...position, partition: Number(third), index: Number(fourth) - (gap ? 0.5 : 0) };
    // The third of three numbers may also be a partition. It then compares equal within a ledger, which belongs to one partition.
    return { ...position, partition: -1, index: Number(third) };
  }
  const [, first, second, partition = -1, index = -1] = decoded(id);
  if (first === undefined || second === undefined) throw badArgument(`${JSON.stringify(id)} is not a message id`);
  return { ledger: first, entry: second, partition, index };
}

function decoded(id: string): number[] {
  try {
    return fieldsOf(id);
  } catch {
    return [];
  }
}

/** An id without a batch index stands for its whole entry, which follows the cursor before that entry. */
export function comparePlaces(a: Place, b: Place): number {
  const isWhole = (a.index === -1 || b.index === -1) && a.index % 1 === 0 && b.index % 1 === 0;
  const indexOf = ({ index }: Place): number => (isWhole || index === -1 ? 0 : index);
  return a.ledger - b.ledger || a.entry - b.entry || indexOf(a) - indexOf(b);
}

/**
 * Compares two message ids of one topic or partition, in any form: negative if `a` is older, 0 for the same message, and positive if `a`
 * is newer. Throws `BAD_ARGUMENT` if they name different partitions, which have no common order.
 */
export function compareIds(a: string, b: string): number {
  const one = placeOf(a);
  const other = placeOf(b);
  if (one.partition >= 0 && other.partition >= 0 && one.partition !== other.partition)
    throw badArgument(`${a} and ${b} are from different partitions: compare the messages' publishTime instead`);
  return comparePlaces(one, other);
}
