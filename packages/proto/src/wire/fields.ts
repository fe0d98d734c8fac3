import { Malformed } from '../errors.ts';
import type { WireReader } from './reader.ts';
import { varintBytes, writeVarint, writeVarint64 } from './varint.ts';

interface Scalars {
  /** All 64 bits, read as signed: the protocol's "u64 max" is -1. */
  long: bigint;
  /** A 64-bit id or time. Values beyond 2^53 are rounded, which keeps them larger than any real one. */
  number: number;
  int: number;
  bool: boolean;
  string: string;
  bytes: Uint8Array;
  double: number;
}

/** A scalar, the names of an enum in the order of their values, or a nested message. If an enum ends with `UNKNOWN`, all other values read as that. */
type Kind = keyof Scalars | readonly string[] | Fields;

/** A protobuf message: number and kind of each field, with `!` for required and `*` for repeated ones. */
export interface Fields {
  readonly [name: string]: readonly [id: number, kind: Kind, rule?: '!' | '*'];
}

type ValueOf<K> = K extends keyof Scalars ? Scalars[K] : K extends readonly (infer Name)[] ? Name : K extends Fields ? Shape<K> : never;

/** The value that a table of fields describes. Absent fields, also repeated ones, are undefined. */
export type Shape<F extends Fields> = { readonly [N in keyof F as F[N][2] extends '!' ? N : never]: ValueOf<F[N][1]> } & {
  readonly [N in keyof F as F[N][2] extends '!' ? never : N]?: (F[N][2] extends '*' ? readonly ValueOf<F[N][1]>[] : ValueOf<F[N][1]>) | undefined;
};

interface Field {
  readonly name: string;
  readonly tag: number;
  readonly kind: keyof Scalars | 'enum' | 'message';
  readonly names: readonly string[];
  readonly nested: FieldCodec | undefined;
  readonly rule: '!' | '*' | undefined;
}

const wireTypes: Readonly<Record<string, number>> = { double: 1, string: 2, bytes: 2, message: 2 };

/** A growing buffer. Each write reserves its room first. */
export class WireWriter {
  bytes: Buffer = Buffer.alloc(4096);
  end = 0;

  reserve(count: number): void {
    if (this.end + count > this.bytes.length) this.bytes = Buffer.concat([this.bytes], 2 * (this.end + count));
  }

  varint(value: number | bigint): void {
    this.reserve(10);
    this.end = writeVarint64(this.bytes, this.end, value);
  }
}

/** Reads and writes one kind of message. Commands are on the path of every message, so this avoids intermediate objects. */
export class FieldCodec {
  readonly #fields: Field[] = [];
  readonly #byId: (Field | undefined)[] = [];

  constructor(fields: Fields) {
    for (const [name, [id, given, rule]] of Object.entries(fields)) {
      const kind = typeof given === 'string' ? given : Array.isArray(given) ? 'enum' : 'message';
      const nested = kind === 'message' ? new FieldCodec(given as Fields) : undefined;
      const field: Field = { name, tag: id * 8 + (wireTypes[kind] ?? 0), kind, names: Array.isArray(given) ? given : [], nested, rule };
      this.#fields.push(field);
      this.#byId[id] = field;
    }
  }

  /** Skips unknown fields. Throws {@link Malformed}. */
  read(reader: WireReader): Record<string, unknown> {
    const message: Record<string, unknown> = {};
    while (reader.next()) {
      const field = this.#byId[reader.field];
      if (field === undefined) reader.skip();
      else if (field.rule !== '*') message[field.name] = readValue(field, reader);
      else {
        message[field.name] ??= [];
        const list = message[field.name] as unknown[];
        if (field.tag % 8 === 0) reader.repeated((one) => list.push(readValue(field, one)));
        else list.push(readValue(field, reader));
      }
    }
    for (const { name, rule } of this.#fields) if (rule === '!' && message[name] === undefined) throw new Malformed(`${name} is missing or invalid`);
    return message;
  }

  writeFields(message: object, out: WireWriter): void {
    for (const field of this.#fields) {
      const value = (message as Record<string, unknown>)[field.name];
      if (value === undefined) continue;
      if (field.rule === '*') for (const one of value as unknown[]) writeValue(field, one, out);
      else writeValue(field, value, out);
    }
  }

  /** Writes the message with its length in front. */
  write(message: object, out: WireWriter): void {
    out.varint(0);
    const start = out.end;
    this.writeFields(message, out);
    const length = out.end - start;
    if (length > 0x7f) {
      const more = varintBytes(length) - 1;
      out.reserve(more);
      out.bytes.copyWithin(start + more, start, out.end);
      out.end += more;
    }
    writeVarint(out.bytes, start - 1, length);
  }
}

function readValue({ kind, names, nested }: Field, reader: WireReader): unknown {
  switch (kind) {
    case 'long':
      return reader.int64();
    case 'number':
      return reader.intRounded();
    case 'int':
      return reader.int32();
    case 'bool':
      return reader.bool();
    case 'string':
      return reader.string();
    case 'bytes':
      return reader.bytes();
    case 'double':
      return reader.double();
    case 'enum':
      return names[reader.int32()] ?? (names.at(-1) === 'UNKNOWN' ? 'UNKNOWN' : undefined);
    case 'message':
      return nested?.read(reader.message());
  }
}

function writeValue({ tag, kind, names, nested }: Field, value: unknown, out: WireWriter): void {
  out.varint(tag);
  if (nested !== undefined) nested.write(value as object, out);
  else if (kind === 'string' || kind === 'bytes') {
    const bytes = typeof value === 'string' ? Buffer.from(value) : (value as Uint8Array);
    out.varint(bytes.length);
    out.reserve(bytes.length);
    out.bytes.set(bytes, out.end);
    out.end += bytes.length;
  } else if (kind === 'double') {
    out.reserve(8);
    out.end = out.bytes.writeDoubleLE(value as number, out.end);
  } else if (kind === 'enum') out.varint(names.indexOf(value as string));
  else out.varint(kind === 'bool' ? Number(value) : (value as number | bigint));
}
