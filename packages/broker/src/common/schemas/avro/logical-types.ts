import { type LiteralJson, NumberText } from '@daybook/proto';
import type { AvroType } from './definition.ts';

/* The text forms of logical types. Avro's JSON encoding would show a decimal, a fixed UUID or a duration as raw bytes. */

/** Converting between digits and bytes takes more than linear time. */
const digitsMax = 1000;
const decimalBytesMax = 512;
const durationParts = ['months', 'days', 'milliseconds'];
const dayUnits: Readonly<Record<string, bigint>> = { 'int time-millis': 86_400_000n, 'long time-micros': 86_400_000_000n };

export interface LogicalBytes {
  /** Completes "must be". */
  readonly expected: string;
  /** Undefined if the value is not as `expected`. */
  encode(json: LiteralJson): Buffer | undefined;
  /** Returns JSON. Throws a `RangeError` if the bytes are no such value. */
  decode(bytes: Buffer): string;
}

/** Undefined for plain bytes. As Avro specifies, that includes a logical type that is unknown or invalid. */
export function logicalBytesOf(type: AvroType): LogicalBytes | undefined {
  const name = type.members.get('logicalType');
  const fixedBytes = type.kind === 'fixed' ? type.bytes : undefined;
  if (name === 'decimal') return decimalOf(type.members, fixedBytes);
  if (name === 'big-decimal' && fixedBytes === undefined) return bigDecimal;
  if (name === 'uuid' && fixedBytes === 16) return fixedUuid;
  return name === 'duration' && fixedBytes === 12 ? duration : undefined;
}

/** What a string or an integer must be, if its logical type rules this value out. */
export function unmetLogicalType({ kind, members }: AvroType, value: string | bigint): string | undefined {
  const name = members.get('logicalType');
  if (typeof value === 'string') return name === 'uuid' && !isUuid(value) ? fixedUuid.expected : undefined;
  const units = typeof name === 'string' ? dayUnits[`${kind} ${name}`] : undefined;
  return units !== undefined && (value < 0n || value >= units) ? `a time of day from 0 to ${units - 1n} (${name})` : undefined;
}

function isUuid(text: string): boolean {
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text);
}

const fixedUuid: LogicalBytes = {
  expected: 'a UUID such as "123e4567-e89b-12d3-a456-426614174000"',
  encode: (json) => (typeof json === 'string' && isUuid(json) ? Buffer.from(json.replaceAll('-', ''), 'hex') : undefined),
  decode: (bytes) => `"${bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}"`,
};

const duration: LogicalBytes = {
  expected: 'a duration such as {"months":0,"days":1,"milliseconds":500}',
  encode(json) {
    if (!(json instanceof Map) || json.size !== durationParts.length) return undefined;
    const bytes = Buffer.alloc(12);
    for (const [index, part] of durationParts.entries()) {
      const count = countIn(json.get(part));
      if (count === undefined || count > 0xffff_ffff) return undefined;
      bytes.writeUInt32LE(count, 4 * index);
    }
    return bytes;
  },
  decode: (bytes) => JSON.stringify(Object.fromEntries(durationParts.map((part, index) => [part, bytes.readUInt32LE(4 * index)]))),
};

function countIn(json: LiteralJson | undefined): number | undefined {
  return json instanceof NumberText && /^\d{1,10}$/.test(json.text) ? Number(json.text) : undefined;
}

function decimalOf(members: AvroType['members'], fixedBytes: number | undefined): LogicalBytes | undefined {
  const precision = countIn(members.get('precision'));
  const scale = members.has('scale') ? countIn(members.get('scale')) : 0;
  if (!precision || scale === undefined || scale > precision) return undefined;
  return {
    expected: `a decimal with at most ${precision - scale} digits before the point and ${scale} after it`,
    encode(json) {
      const given = parseDecimal(json);
      if (given === undefined || scale > digitsMax || (fixedBytes ?? 0) > decimalBytesMax) return undefined;
      const factor = 10n ** BigInt(Math.abs(scale - given.scale));
      if (given.scale > scale && given.unscaled % factor !== 0n) return undefined;
      const unscaled = given.scale > scale ? given.unscaled / factor : given.unscaled * factor;
      return String(unscaled).replace('-', '').length > precision ? undefined : twosComplement(unscaled, fixedBytes);
    },
    decode: (bytes) => decimalText(bytes, scale),
  };
}

/** Its bytes hold the unscaled value as Avro `bytes`, and then the scale as an `int`. */
const bigDecimal: LogicalBytes = {
  expected: `a decimal of at most ${digitsMax} digits`,
  encode(json) {
    const given = parseDecimal(json);
    const digits = given && twosComplement(given.unscaled, undefined);
    return given && digits && Buffer.concat([shortInt(digits.length), digits, shortInt(given.scale)]);
  },
  decode(bytes) {
    const length = readShortInt(bytes, 0);
    const end = length.end + length.value;
    return decimalText(bytes.subarray(length.end, end), readShortInt(bytes, end).value);
  },
};

/** Avro's encoding of an integer that takes one or two bytes. */
function shortInt(value: number): Buffer {
  const zigzag = (value << 1) ^ (value >> 31);
  return zigzag < 0x80 ? Buffer.of(zigzag) : Buffer.of((zigzag & 0x7f) | 0x80, zigzag >> 7);
}

function readShortInt(bytes: Buffer, offset: number): { value: number; end: number } {
  const low = bytes.readUInt8(offset);
  const high = low < 0x80 ? 0 : bytes.readUInt8(offset + 1);
  if (high >= 0x80) throw new RangeError('a decimal is too long');
  const zigzag = (low & 0x7f) | (high << 7);
  return { value: (zigzag >> 1) ^ -(zigzag & 1), end: offset + (low < 0x80 ? 1 : 2) };
}

/** From a number, or from a string that holds one. */
function parseDecimal(json: LiteralJson): { unscaled: bigint; scale: number } | undefined {
  const text = json instanceof NumberText ? json.text : json;
  if (typeof text !== 'string' || text.length > digitsMax) return undefined;
  const [, whole, fraction = '', exponent = '0'] = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d{1,3}))?$/i.exec(text) ?? [];
  const scale = fraction.length - Number(exponent);
  return whole === undefined || scale > digitsMax ? undefined : { unscaled: BigInt(whole + fraction), scale };
}

/** Big-endian. Undefined if the value needs more than `fixedBytes`. */
function twosComplement(value: bigint, fixedBytes: number | undefined): Buffer | undefined {
  const neededBytes = Math.floor((value < 0n ? ~value : value).toString(2).length / 8) + 1;
  const length = fixedBytes ?? neededBytes;
  if (neededBytes > Math.min(length, decimalBytesMax)) return undefined;
  const hex = BigInt.asUintN(8 * length, value).toString(16);
  return Buffer.from(hex.padStart(2 * length, '0'), 'hex');
}

/** A string, because many JSON parsers would round a number. */
function decimalText(bytes: Buffer, scale: number): string {
  if (bytes.length > decimalBytesMax || Math.abs(scale) > digitsMax) throw new RangeError('a decimal is too long');
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`));
  if (scale <= 0) return `"${unscaled * 10n ** BigInt(-scale)}"`;
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0');
  return `"${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}"`;
}
