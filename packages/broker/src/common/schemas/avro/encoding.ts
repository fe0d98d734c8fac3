import { type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';
import { exactInteger, fitsFloat } from '../schema-json.ts';
import { type AvroField, type AvroType, type AvroTypeOf, typeName } from './definition.ts';
import { logicalBytesOf, unmetLogicalType } from './logical-types.ts';

/** Defaults can nest and recurse, so a short text can stand for a huge value. */
const defaultValuesMax = 1_000_000;
const encodedBytesMax = 128 * 1024 * 1024;

/** Converts a value from Avro's JSON encoding to its binary encoding. Errors name the field at fault. */
export function encodeAvro(type: AvroType, text: string): Buffer {
  // The literal parser keeps the digits of numbers, but ignores trailing content.
  JSON.parse(text);
  const encoder = new Encoder();
  encoder.value(type, parseLiteralJson(text, Number.POSITIVE_INFINITY), 'value');
  return encoder.result();
}

class Mismatch extends Error {}

function mismatch(path: string, expected: string): never {
  throw new Mismatch(`${path} must be ${expected}`);
}

class Encoder {
  #buffer: Buffer = Buffer.allocUnsafe(128);
  #length = 0;
  #defaultDepth = 0;
  #defaultValuesCount = 0;

  result(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  value(type: AvroType, json: LiteralJson, path: string): void {
    if (this.#defaultDepth > 0 && ++this.#defaultValuesCount > defaultValuesMax)
      throw new RangeError(`defaults expand to more than ${defaultValuesMax} values`);
    switch (type.kind) {
      case 'null':
        if (json !== null) mismatch(path, 'null');
        break;
      case 'boolean':
        this.#append([typeof json === 'boolean' ? Number(json) : mismatch(path, 'true or false')]);
        break;
      case 'int':
      case 'long':
        this.#long(this.#checked(type, integerOf(json, type.kind, path), path));
        break;
      case 'float':
      case 'double':
        this.#append(floatBytes(json, type.kind, path));
        break;
      case 'string':
        this.#sized(Buffer.from(this.#checked(type, stringOf(json, path), path)));
        break;
      case 'bytes':
        this.#sized(this.#bytes(type, json, path));
        break;
      case 'fixed':
        this.#append(this.#bytes(type, json, path));
        break;
      case 'enum':
        this.#long(symbolIndex(type, json, path));
        break;
      case 'array':
      case 'map':
        this.#collection(type, json, path);
        break;
      case 'record':
        this.#record(type, json, path);
        break;
      case 'union':
        this.#union(type, json, path);
    }
  }

  defaultOf({ type, members }: AvroField, path: string): void {
    const json = members.get('default');
    if (++this.#defaultDepth > 64) throw new RangeError('defaults are nested more than 64 deep');
    const isWritten = json !== undefined && this.attempt(() => this.value(type, json, path));
    this.#defaultDepth--;
    if (!isWritten) mismatch(path, 'present: the field has no default of its type');
  }

  /** False, with nothing written, when the value does not fit its type. */
  attempt(write: () => void): boolean {
    const length = this.#length;
    try {
      write();
      return true;
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error;
      this.#length = length;
      return false;
    }
  }

  /** A default is the schema's own choice, such as an empty string for a UUID. */
  #checked<T extends string | bigint>(type: AvroType, value: T, path: string): T {
    const expected = this.#defaultDepth === 0 ? unmetLogicalType(type, value) : undefined;
    return expected === undefined ? value : mismatch(path, expected);
  }

  /** A default names raw bytes, whatever its logical type. */
  #bytes(type: AvroType, json: LiteralJson, path: string): Buffer {
    const logical = this.#defaultDepth === 0 ? logicalBytesOf(type) : undefined;
    if (logical === undefined) return bytesOf(json, path, type.kind === 'fixed' ? type.bytes : undefined);
    return logical.encode(json) ?? mismatch(path, logical.expected);
  }

  #collection({ kind, element }: AvroTypeOf<'array' | 'map'>, json: LiteralJson, path: string): void {
    let entries: [string | number, LiteralJson][];
    if (kind === 'array') entries = Array.isArray(json) ? [...json.entries()] : mismatch(path, 'an array');
    else entries = json instanceof Map ? [...json] : mismatch(path, 'an object');
    if (entries.length > 0) this.#long(BigInt(entries.length));
    for (const [key, item] of entries) {
      if (typeof key === 'string') this.#sized(Buffer.from(key));
      this.value(element, item, `${path}[${String(key).slice(0, 60)}]`);
    }
    this.#long(0n);
  }

  #record({ fields }: AvroTypeOf<'record'>, json: LiteralJson, path: string): void {
    if (!(json instanceof Map)) mismatch(path, 'an object');
    // A misspelt field would be dropped, and the real one would get its default.
    if (this.#defaultDepth === 0) checkFieldNames(fields, json, path);
    for (const field of fields) {
      const given = json.get(field.name);
      if (given === undefined) this.defaultOf(field, `${path}.${field.name}`);
      else this.value(field.type, given, `${path}.${field.name}`);
    }
  }

  /** A value names its branch. A default does not, and takes the first branch that it fits. */
  #union({ branches }: AvroTypeOf<'union'>, json: LiteralJson, path: string): void {
    const write = (branch: AvroType, value: LiteralJson): void => {
      this.#long(BigInt(branches.indexOf(branch)));
      this.value(branch, value, path);
    };
    if (this.#defaultDepth > 0 && branches.some((branch) => this.attempt(() => write(branch, json)))) return;
    const [entry] = json instanceof Map && json.size === 1 ? json : [];
    const branch = branches.find((one) => typeName(one) === (json === null ? 'null' : entry?.[0]));
    if (branch === undefined)
      mismatch(
        path,
        branches
          .map((one) => (one.kind === 'null' ? 'null' : `{"${typeName(one)}": ...}`))
          .join(' or ')
          .slice(0, 300),
      );
    write(branch, entry?.[1] ?? null);
  }

  /** Zigzag, then seven bits per byte, lowest first. */
  #long(value: bigint): void {
    const bytes: number[] = [];
    let rest = (value << 1n) ^ (value >> 63n);
    for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
    bytes.push(Number(rest));
    this.#append(bytes);
  }

  #sized(bytes: Buffer): void {
    this.#long(BigInt(bytes.length));
    this.#append(bytes);
  }

  #append(bytes: ArrayLike<number>): void {
    const end = this.#length + bytes.length;
    if (end > encodedBytesMax) throw new RangeError(`the encoded value exceeds ${encodedBytesMax} bytes`);
    if (end > this.#buffer.length) this.#buffer = Buffer.concat([this.result()], 2 * end);
    this.#buffer.set(bytes, this.#length);
    this.#length = end;
  }
}

function checkFieldNames(fields: readonly AvroField[], json: ReadonlyMap<string, LiteralJson>, path: string): void {
  if (fields.filter(({ name }) => json.has(name)).length === json.size) return;
  const names = new Set(fields.map(({ name }) => name));
  const unknown = [...json.keys()].find((name) => !names.has(name)) ?? '';
  throw new Mismatch(`${path}.${unknown.slice(0, 60)} is not a field of the schema, which has ${[...names].join(', ').slice(0, 300)}`);
}

function integerOf(json: LiteralJson, kind: 'int' | 'long', path: string): bigint {
  const bits = kind === 'int' ? 32 : 64;
  const value = json instanceof NumberText ? exactInteger(json) : undefined;
  return value !== undefined && BigInt.asIntN(bits, value) === value ? value : mismatch(path, `a ${bits}-bit integer (${kind})`);
}

/** JSON has no literal for NaN and the infinities, so they are written as strings. */
function floatBytes(json: LiteralJson, kind: 'float' | 'double', path: string): Buffer {
  const text = json instanceof NumberText ? json.text : json;
  if (typeof text !== 'string' || !/^(NaN|-?Infinity|-?\d+(\.\d+)?([eE][+-]?\d+)?)$/.test(text)) mismatch(path, 'a number');
  if (!fitsFloat(text, kind)) mismatch(path, `within the range of a ${kind}`);
  const bytes = Buffer.alloc(kind === 'float' ? 4 : 8);
  if (kind === 'float') bytes.writeFloatLE(Number(text));
  else bytes.writeDoubleLE(Number(text));
  return bytes;
}

function stringOf(json: LiteralJson, path: string): string {
  return typeof json === 'string' ? json : mismatch(path, 'a string');
}

function bytesOf(json: LiteralJson, path: string, fixedBytes?: number): Buffer {
  const text = stringOf(json, path);
  if (/[\u0100-\uffff]/.test(text)) mismatch(path, 'a string with one character from U+0000 to U+00FF per byte');
  if (fixedBytes !== undefined && text.length !== fixedBytes) mismatch(path, `${fixedBytes} bytes long`);
  return Buffer.from(text, 'latin1');
}

function symbolIndex({ symbols }: AvroTypeOf<'enum'>, json: LiteralJson, path: string): bigint {
  const index = symbols.indexOf(stringOf(json, path));
  return index < 0 ? mismatch(path, `one of ${symbols.join(', ').slice(0, 300)}`) : BigInt(index);
}
