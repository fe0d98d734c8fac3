import { type AvroType, type AvroTypeOf, typeName } from './definition.ts';
import { logicalBytesOf } from './logical-types.ts';

const depthMax = 200;

export class TextTooLong extends RangeError {
  constructor() {
    super('the decoded text is too long');
  }
}

/** How many characters may still be produced. A few bytes can stand for a huge value, such as an array of nulls. */
export interface TextBudget {
  left: number;
}

/** Converts a value from Avro's binary encoding to its JSON encoding. Throws a `RangeError` if the bytes do not fit the type. */
export function decodeAvro(type: AvroType, bytes: Buffer, budget: TextBudget): string {
  const decoder = new Decoder(bytes, budget);
  decoder.value(type, 0);
  return decoder.result();
}

class Decoder {
  readonly #bytes: Buffer;
  readonly #budget: TextBudget;
  #offset = 0;
  #text = '';

  constructor(bytes: Buffer, budget: TextBudget) {
    this.#bytes = bytes;
    this.#budget = budget;
  }

  result(): string {
    if (this.#offset < this.#bytes.length) throw new RangeError('bytes follow the value');
    return this.#text;
  }

  value(type: AvroType, depth: number): void {
    if (depth > depthMax) throw new RangeError(`the value is nested more than ${depthMax} deep`);
    if (type.kind === 'record') this.#record(type, depth + 1);
    else if (type.kind === 'union') this.#branch(this.#oneOf(type.branches), depth + 1);
    else if (type.kind === 'array' || type.kind === 'map') this.#collection(type, depth + 1);
    else this.#write(this.#scalar(type));
  }

  #scalar(type: AvroType): string {
    if (type.kind === 'null') return 'null';
    if (type.kind === 'boolean') return String(this.#take(1)[0] !== 0);
    if (type.kind === 'int' || type.kind === 'long') return String(this.#long());
    if (type.kind === 'enum') return JSON.stringify(this.#oneOf(type.symbols));
    if (type.kind === 'string') return this.#string();
    if (type.kind === 'float' || type.kind === 'double') {
      const value = type.kind === 'float' ? shortestFloat(this.#take(4).readFloatLE()) : this.#take(8).readDoubleLE();
      return Number.isFinite(value) ? String(value) : `"${value}"`;
    }
    const bytes = this.#take(type.kind === 'fixed' ? type.bytes : Number(this.#long()));
    return logicalBytesOf(type)?.decode(bytes) ?? JSON.stringify(bytes.toString('latin1'));
  }

  #record({ fields }: AvroTypeOf<'record'>, depth: number): void {
    this.#write('{');
    for (const [index, { name, type }] of fields.entries()) {
      this.#write(`${index === 0 ? '' : ','}${JSON.stringify(name)}:`);
      this.value(type, depth);
    }
    this.#write('}');
  }

  #branch(type: AvroType, depth: number): void {
    if (type.kind !== 'null') this.#write(`{${JSON.stringify(typeName(type))}:`);
    this.value(type, depth);
    if (type.kind !== 'null') this.#write('}');
  }

  #collection({ kind, element }: AvroTypeOf<'array' | 'map'>, depth: number): void {
    this.#write(kind === 'map' ? '{' : '[');
    let separator = '';
    for (let count = Number(this.#long()); count !== 0; count = Number(this.#long())) {
      // A negative count is followed by the block's size in bytes.
      if (count < 0) this.#long();
      for (let index = 0; index < Math.abs(count); index++) {
        this.#write(kind === 'map' ? `${separator}${this.#string()}:` : separator);
        this.value(element, depth);
        separator = ',';
      }
    }
    this.#write(kind === 'map' ? '}' : ']');
  }

  #oneOf<T>(choices: readonly T[]): T {
    const choice = choices[Number(this.#long())];
    if (choice === undefined) throw new RangeError('an enum or union index is out of range');
    return choice;
  }

  #string(): string {
    return JSON.stringify(this.#take(Number(this.#long())).toString());
  }

  #long(): bigint {
    let zigzag = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.#take(1)[0] as number;
      zigzag |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return (zigzag >> 1n) ^ -(zigzag & 1n);
    }
    throw new RangeError('an integer has more than 64 bits');
  }

  #take(count: number): Buffer {
    if (count < 0 || this.#offset + count > this.#bytes.length) throw new RangeError('the value is truncated');
    this.#offset += count;
    return this.#bytes.subarray(this.#offset - count, this.#offset);
  }

  #write(text: string): void {
    this.#budget.left -= text.length;
    if (this.#budget.left < 0) throw new TextTooLong();
    this.#text += text;
  }
}

/** 0.1 rather than 0.10000000149011612. */
export function shortestFloat(value: number): number {
  return [6, 7, 8, 9].map((digits) => Number(value.toPrecision(digits))).find((short) => Math.fround(short) === value) ?? value;
}
