import { isUtf8 } from 'node:buffer';
import type { ProtobufField, ProtobufType } from '@daybook/proto/internal';
import { shortestFloat, type TextBudget, TextTooLong } from '../avro/decoding.ts';
import { unknownMessage } from './definition.ts';

const depthMax = 100;
const wire = { varint: 0, fixed64: 1, bytes: 2, groupStart: 3, groupEnd: 4, fixed32: 5 } as const;

/** A value as it is on the wire. `bytes` is empty for a varint, and `number` is 0 for anything else. */
interface Value {
  readonly wireType: number;
  readonly number: bigint;
  readonly bytes: Buffer;
}

const noBytes = Buffer.alloc(0);
const zigzag = ({ number }: Value): bigint => (number >> 1n) ^ -(number & 1n);
const float = (value: number): string => (Number.isFinite(value) ? String(value) : `"${value}"`);

/** By type: the wire type, and the value as JSON. */
const scalars = new Map<string, readonly [wireType: number, json: (value: Value) => unknown]>([
  ['INT32', [wire.varint, ({ number }) => BigInt.asIntN(32, number)]],
  ['ENUM', [wire.varint, ({ number }) => BigInt.asIntN(32, number)]],
  ['INT64', [wire.varint, ({ number }) => BigInt.asIntN(64, number)]],
  ['UINT32', [wire.varint, ({ number }) => BigInt.asUintN(32, number)]],
  ['UINT64', [wire.varint, ({ number }) => number]],
  ['SINT32', [wire.varint, zigzag]],
  ['SINT64', [wire.varint, zigzag]],
  ['BOOL', [wire.varint, ({ number }) => number !== 0n]],
  ['FIXED32', [wire.fixed32, ({ bytes }) => bytes.readUInt32LE()]],
  ['SFIXED32', [wire.fixed32, ({ bytes }) => bytes.readInt32LE()]],
  ['FLOAT', [wire.fixed32, ({ bytes }) => float(shortestFloat(bytes.readFloatLE()))]],
  ['FIXED64', [wire.fixed64, ({ bytes }) => bytes.readBigUInt64LE()]],
  ['SFIXED64', [wire.fixed64, ({ bytes }) => bytes.readBigInt64LE()]],
  ['DOUBLE', [wire.fixed64, ({ bytes }) => float(bytes.readDoubleLE())]],
  ['STRING', [wire.bytes, ({ bytes }) => JSON.stringify(bytes.toString())]],
  ['BYTES', [wire.bytes, ({ bytes }) => `"${bytes.toString('base64')}"`]],
]);

/**
 * Converts a message from Protobuf's binary encoding to JSON, with the fields that are on the wire. Those that the type lacks are
 * named by their numbers. Throws a `RangeError` if the bytes do not fit the type.
 */
export function decodeProtobuf(type: ProtobufType, bytes: Buffer, budget: TextBudget): string {
  return objectOf(membersOf(type, bytes, budget, 0));
}

function objectOf(members: ReadonlyMap<string, string>): string {
  return `{${Array.from(members, ([name, json]) => `${JSON.stringify(name)}:${json}`)}}`;
}

function membersOf({ fields }: ProtobufType, bytes: Buffer, budget: TextBudget, depth: number): Map<string, string> {
  if (depth > depthMax) throw new RangeError(`the value is nested more than ${depthMax} deep`);
  const members = new Map<string, string>();
  for (const [number, values] of new Reader(bytes, budget).fields()) {
    const field = fields.get(number);
    const name = field?.name ?? String(number);
    spend(budget, name.length);
    if (field !== undefined) members.set(name, fieldJson(field, values, budget, depth + 1));
    else {
      const items = values.map((value) => unknownJson(value, budget, depth + 1));
      members.set(name, items.length === 1 ? String(items) : `[${items}]`);
    }
  }
  return members;
}

function fieldJson(field: ProtobufField, values: readonly Value[], budget: TextBudget, depth: number): string {
  const { name, type, isRepeated, definition = unknownMessage } = field;
  const [wireType = type === 'GROUP' ? wire.groupStart : wire.bytes, scalar] = scalars.get(type) ?? [];
  const mayBePacked = isRepeated && scalar !== undefined && wireType !== wire.bytes;
  const items = values.flatMap((value) => (mayBePacked && value.wireType === wire.bytes ? new Reader(value.bytes, budget).packed(wireType) : value));
  if (items.some((value) => value.wireType !== wireType)) throw new RangeError(`the field ${name.slice(0, 100)} is not encoded as its type requires`);
  if (scalar !== undefined) {
    const texts = (isRepeated ? items : items.slice(-1)).map((value) => {
      const symbol = definition.symbols?.get(Number(scalar(value)));
      return spent(budget, symbol === undefined ? String(scalar(value)) : JSON.stringify(symbol));
    });
    return isRepeated ? `[${texts}]` : String(texts);
  }
  // The occurrences of a single message are merged.
  const parts = isRepeated || items.length === 1 ? items.map(({ bytes }) => bytes) : [Buffer.concat(items.map(({ bytes }) => bytes))];
  if (definition.isMapEntry) return objectOf(new Map(parts.map((bytes) => mapEntryOf(definition, bytes, budget, depth))));
  const objects = parts.map((bytes) => objectOf(membersOf(definition, bytes, budget, depth)));
  return isRepeated ? `[${objects}]` : String(objects);
}

/** A key or value that is absent has its type's default. */
function mapEntryOf(type: ProtobufType, bytes: Buffer, budget: TextBudget, depth: number): [key: string, json: string] {
  const members = membersOf(type, bytes, budget, depth);
  const [key = '', value = ''] = [type.fields.get(1), type.fields.get(2)].map((field) => {
    if (field === undefined) return 'null';
    const wireType = scalars.get(field.type)?.[0] ?? wire.bytes;
    const zero = { wireType, number: 0n, bytes: wireType === wire.bytes ? noBytes : Buffer.alloc(8) };
    return members.get(field.name) ?? (scalars.has(field.type) ? fieldJson(field, [zero], budget, depth) : '{}');
  });
  return [key.startsWith('"') ? JSON.parse(key) : key, value];
}

/** Without a type: integers as unsigned, fixed-size values in hexadecimal, and others as text, a message or base64. */
function unknownJson({ wireType, number, bytes }: Value, budget: TextBudget, depth: number): string {
  if (wireType === wire.varint) return spent(budget, String(number));
  if (wireType === wire.fixed32 || wireType === wire.fixed64) return spent(budget, `"0x${Buffer.from(bytes).reverse().toString('hex')}"`);
  if (wireType === wire.bytes && isUtf8(bytes) && !/^\n|[^\P{Cc}\t\n\r]/u.test(bytes.toString()))
    return spent(budget, JSON.stringify(bytes.toString()));
  try {
    return objectOf(membersOf(unknownMessage, bytes, budget, depth));
  } catch {
    return spent(budget, `"${bytes.toString('base64')}"`);
  }
}

function spend(budget: TextBudget, length: number): void {
  budget.left -= length;
  if (budget.left < 0) throw new TextTooLong();
}

function spent(budget: TextBudget, text: string): string {
  spend(budget, text.length);
  return text;
}

/** Each value costs some of the budget, which bounds the memory for a payload of millions of tiny ones. */
class Reader {
  readonly #bytes: Buffer;
  readonly #budget: TextBudget;
  #offset = 0;

  constructor(bytes: Buffer, budget: TextBudget) {
    this.#bytes = bytes;
    this.#budget = budget;
  }

  /** The values by field number. */
  fields(): Map<number, Value[]> {
    const found = new Map<number, Value[]>();
    while (this.#offset < this.#bytes.length) {
      const tag = Number(this.#varint());
      if (tag < 8 || tag > 0xffff_ffff) throw new RangeError('the value is not a Protobuf message');
      found.getOrInsertComputed(tag >>> 3, () => []).push(this.#value(tag & 7));
    }
    return found;
  }

  packed(wireType: number): Value[] {
    const values: Value[] = [];
    while (this.#offset < this.#bytes.length) values.push(this.#value(wireType));
    return values;
  }

  #value(wireType: number): Value {
    spend(this.#budget, 4);
    if (wireType === wire.varint) return { wireType, number: this.#varint(), bytes: noBytes };
    if (wireType === wire.groupStart) return { wireType, number: 0n, bytes: this.#group() };
    if (wireType === wire.groupEnd || wireType > wire.fixed32) throw new RangeError('the value is not a Protobuf message');
    return { wireType, number: 0n, bytes: this.#take(wireType === wire.bytes ? Number(this.#varint()) : wireType === wire.fixed32 ? 4 : 8) };
  }

  /** The bytes up to the tag that ends the group. */
  #group(): Buffer {
    const start = this.#offset;
    for (let openCount = 1; ;) {
      const end = this.#offset;
      const wireType = Number(this.#varint() & 7n);
      spend(this.#budget, 1);
      if (wireType === wire.groupStart) openCount++;
      else if (wireType !== wire.groupEnd) this.#value(wireType);
      else if (--openCount === 0) return this.#bytes.subarray(start, end);
    }
  }

  #varint(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.#bytes[this.#offset++];
      if (byte === undefined) throw new RangeError('the value is truncated');
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asUintN(64, value);
    }
    throw new RangeError('an integer has more than 64 bits');
  }

  #take(count: number): Buffer {
    if (this.#offset + count > this.#bytes.length) throw new RangeError('the value is truncated');
    this.#offset += count;
    return this.#bytes.subarray(this.#offset - count, this.#offset);
  }
}
