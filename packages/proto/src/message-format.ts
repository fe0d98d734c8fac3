import textFormat from 'protobufjs/ext/textformat.js';
import protobuf from 'protobufjs/light.js';
import { Malformed } from './errors.ts';
import { schema } from './generated/schema.ts';

type Protocol = keyof typeof schema;
type Definitions = Record<string, object>;

/**
 * A message of our .proto files, for everything that is not on the way of each message. In the program its enums are names, its numbers numbers or bigint
 * (see records.proto), its bytes views of what was read; fields that are not set are left out. `T` says what a whole message looks like.
 *
 * Records keep fields of a later version in `unknown`, also in the messages inside, and write them back behind the others. Calls of the bookie protocol pass over them.
 */
export class MessageFormat<T extends object> {
  readonly #protocol: Protocol;
  readonly #name: string;
  /** Made at first use: a start needs few of them. */
  #made: protobuf.Type | undefined;

  constructor(protocol: Protocol, name: string) {
    this.#protocol = protocol;
    this.#name = name;
  }

  encode(message: T): Buffer {
    return copied(this.#type.encode(stored(this.#type, message)).finish());
  }

  /** With its length in front. */
  encodeDelimited(message: T): Buffer {
    return copied(this.#type.encodeDelimited(stored(this.#type, message)).finish());
  }

  /** Throws {@link Malformed}. */
  decode(bytes: Uint8Array): T {
    return this.#read((type) => type.decode(this.#reader(bytes)));
  }

  /** With its length in front, and nothing behind it. Throws {@link Malformed}. */
  decodeDelimited(bytes: Uint8Array): T {
    return this.#read((type) => {
      const reader = this.#reader(bytes);
      const message = type.decodeDelimited(reader);
      if (reader.pos !== reader.len) throw new Malformed(`${reader.len - reader.pos} bytes follow the message`);
      return message;
    });
  }

  /** As protobuf text. */
  print(message: T): string {
    // The library spells names with underscores, BookKeeper does not. Each line begins with a name.
    const text = textFormat.toText(this.#type, stored(this.#type, message));
    return `${text.replaceAll(/^ *\w+/gm, (name) => name.replaceAll(/_(\w)/g, (_, letter: string) => letter.toUpperCase()))}\n`;
  }

  /** Throws {@link Malformed}, also for fields that the schema does not have. */
  parse(text: string): T {
    return this.#read((type) => textFormat.fromText(type, text));
  }

  get #type(): protobuf.Type {
    this.#made ??= protobuf.Root.fromJSON({ nested: definitionsFor(this.#name, schema[this.#protocol]) }).lookupType(this.#name);
    return this.#made;
  }

  #reader(bytes: Uint8Array): protobuf.Reader {
    const reader = protobuf.Reader.create(bytes);
    reader.discardUnknown = this.#protocol === 'bookie';
    return reader;
  }

  #read(read: (type: protobuf.Type) => object): T {
    const type = this.#type;
    let message: object;
    try {
      message = read(type);
    } catch (error) {
      throw new Malformed(error instanceof RangeError ? 'it is truncated' : (error as Error).message);
    }
    return plain(type, message) as T;
  }
}

/** A message's definition and those that it refers to: with all the others a start would take 10 ms longer. */
function definitionsFor(name: string, all: Definitions, found: Definitions = {}): Definitions {
  const definition = all[name];
  if (definition === undefined || name in found) return found;
  found[name] = definition;
  for (const [, type] of JSON.stringify(definition).matchAll(/"type":"(\w+)"/g)) definitionsFor(type as string, all, found);
  return found;
}

/** Of just the size: records are kept for long, and the writer's piece belongs to a larger one. */
function copied(written: Uint8Array): Buffer {
  const out = Buffer.alloc(written.length);
  out.set(written);
  return out;
}

type Fields = Record<string, unknown>;

/** How a field's value looks in the library and in the program; undefined: the same. */
interface FieldShape {
  readonly name: string;
  readonly isRepeated: boolean;
  readonly read: ((value: never) => unknown) | undefined;
  readonly write: ((value: never) => unknown) | undefined;
}

const shapes = new Map<protobuf.Type, readonly FieldShape[]>();

function shapeOf(type: protobuf.Type): readonly FieldShape[] {
  let shape = shapes.get(type);
  if (shape === undefined) {
    shape = type.fieldsArray.map((field) => ({ name: field.name, isRepeated: field.repeated, ...valueShape(field.resolve()) }));
    shapes.set(type, shape);
  }
  return shape;
}

function valueShape({ resolvedType: type, type: name, options, name: field }: protobuf.Field): Pick<FieldShape, 'read' | 'write'> {
  if (type instanceof protobuf.Type) return { read: (value: object) => plain(type, value), write: (value: object) => stored(type, value) };
  if (type instanceof protobuf.Enum) return { read: (value: number) => type.valuesById[value], write: (value: string) => type.values[value] };
  if (name !== 'int64' && name !== 'uint64') return { read: undefined, write: undefined };
  if (options?.jstype === 'JS_STRING') return { read: bigintOf, write: longOf };
  const read = ({ low, high }: Halves): number => {
    const number = (name === 'int64' ? high : high >>> 0) * 0x1_0000_0000 + (low >>> 0);
    if (!Number.isSafeInteger(number)) throw new Malformed(`${field} is beyond 2^53`);
    return number;
  };
  return { read, write: (value: number | bigint) => (typeof value === 'bigint' ? longOf(value) : value) };
}

function plain(type: protobuf.Type, message: object): Fields {
  const out: Fields = {};
  for (const { name, isRepeated, read } of shapeOf(type)) {
    const value = (message as Fields)[name];
    if (isRepeated) out[name] = read === undefined ? (value ?? []) : ((value ?? []) as never[]).map(read);
    else if (Object.hasOwn(message, name)) out[name] = read === undefined ? value : read(value as never);
  }
  const { $unknowns: unknown } = message as { $unknowns?: Uint8Array[] };
  if (unknown === undefined) return out;
  for (const field of unknown) {
    const known = type.fieldsById[protobuf.Reader.create(field).uint32() >>> 3];
    if (known !== undefined) throw new Malformed(`${known.name} has an invalid value`);
  }
  out.unknown = new Uint8Array(Buffer.concat(unknown));
  return out;
}

function stored(type: protobuf.Type, message: object): Fields {
  const out: Fields = {};
  for (const { name, isRepeated, write } of shapeOf(type)) {
    const value = (message as Fields)[name];
    if (value === undefined) continue;
    if (write === undefined) out[name] = value;
    else out[name] = isRepeated ? (value as never[]).map(write) : write(value as never);
  }
  const { unknown } = message as { unknown?: Uint8Array };
  if (unknown !== undefined) out.$unknowns = [unknown];
  return out;
}

/** A number of 64 bits as the library has it. */
interface Halves {
  readonly low: number;
  readonly high: number;
}

/** One such number and its halves, as processors that Node runs on lay them out. */
const whole = new BigInt64Array(1);
const halves = new Int32Array(whole.buffer);

function bigintOf({ low, high }: Halves): bigint {
  halves[0] = low;
  halves[1] = high;
  return whole[0] as bigint;
}

function longOf(value: bigint): Halves | number {
  if (value === 0n) return 0;
  whole[0] = value;
  return new protobuf.util.Long(halves[0], halves[1]);
}
