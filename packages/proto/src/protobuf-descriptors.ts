import { WireReader } from './wire/reader.ts';

/* Field numbers of google/protobuf/descriptor.proto. */
const setField = { file: 1 } as const;
const fileField = { name: 1, package: 2, message: 4, enum: 5 } as const;
const messageField = { name: 1, field: 2, nested: 3, enum: 4, options: 7 } as const;
const fieldField = { name: 1, number: 3, label: 4, type: 5, typeName: 6 } as const;
const enumField = { name: 1, value: 2 } as const;
const enumValueField = { name: 1, number: 2 } as const;
const mapEntryOption = 7;
const repeatedLabel = 3;
/** In the order of their numbers, from 1. */
const fieldTypes =
  'DOUBLE FLOAT INT64 UINT64 INT32 FIXED64 FIXED32 BOOL STRING GROUP MESSAGE BYTES UINT32 ENUM SFIXED32 SFIXED64 SINT32 SINT64'.split(' ');
const nestingMax = 100;
const nameLengthMax = 1000;

export interface ProtobufField {
  readonly name: string;
  /** As in descriptor.proto, without `TYPE_`. */
  readonly type: string;
  readonly isRepeated: boolean;
  /** The message or enum that the type names, if that is known. */
  readonly definition?: ProtobufType | undefined;
}

/** A message has fields, and an enum has symbols. */
export interface ProtobufType {
  readonly fields: ReadonlyMap<number, ProtobufField>;
  readonly symbols?: ReadonlyMap<number, string>;
  readonly isMapEntry?: boolean;
}

/** A message of a serialized FileDescriptorSet, with the types that it refers to. Throws for malformed bytes. */
export function describedMessage(descriptorSet: Buffer, fullName: string): ProtobufType | undefined {
  const types = new Map<string, ProtobufType>();
  const links: (() => void)[] = [];
  const add = (scope: string, messages: readonly Buffer[], enums: readonly Buffer[]): void => {
    if (scope.length > nameLengthMax) throw new RangeError(`a type's name has more than ${nameLengthMax} characters`);
    for (const one of enums) {
      const symbols = valuesOf(one, enumField.value).map(
        (value) => [numberOf(value, enumValueField.number), textOf(value, enumValueField.name)] as const,
      );
      // The first of several aliases wins.
      types.set(`${scope}.${textOf(one, enumField.name)}`, { fields: new Map(), symbols: new Map(symbols.reverse()) });
    }
    for (const message of messages) {
      const name = `${scope}.${textOf(message, messageField.name)}`;
      const fields = new Map<number, ProtobufField>();
      types.set(name, { fields, isMapEntry: valuesOf(message, messageField.options).some((options) => numberOf(options, mapEntryOption) === 1) });
      for (const field of valuesOf(message, messageField.field))
        links.push(() => fields.set(numberOf(field, fieldField.number), fieldOf(field, resolve(types, name, textOf(field, fieldField.typeName)))));
      add(name, valuesOf(message, messageField.nested), valuesOf(message, messageField.enum));
    }
  };
  for (const file of valuesOf(descriptorSet, setField.file))
    add(textOf(file, fileField.package).replace(/^(?=.)/, '.'), valuesOf(file, fileField.message), valuesOf(file, fileField.enum));
  for (const link of links) link();
  // As for `definesMessage`, the name may lack its package.
  return types.get(`.${fullName}`) ?? [...types].find(([name]) => name.endsWith(`.${fullName}`))?.[1];
}

function fieldOf(field: Buffer, definition: ProtobufType | undefined): ProtobufField {
  const type = fieldTypes[numberOf(field, fieldField.type) - 1] ?? (definition?.symbols === undefined ? 'MESSAGE' : 'ENUM');
  return { name: textOf(field, fieldField.name), type, isRepeated: numberOf(field, fieldField.label) === repeatedLabel, definition };
}

/** A name without a leading dot is looked up from the innermost scope outwards. */
function resolve(types: ReadonlyMap<string, ProtobufType>, scope: string, name: string): ProtobufType | undefined {
  if (name === '' || name.startsWith('.')) return types.get(name);
  return types.get(`${scope}.${name}`) ?? (scope === '' ? undefined : resolve(types, scope.slice(0, scope.lastIndexOf('.')), name));
}

/** Whether a file of a serialized FileDescriptorSet defines a message. Throws for malformed bytes. */
export function definesMessage(descriptorSet: Buffer, { fileName, fullName }: { fileName: string; fullName: string }): boolean {
  const file = valuesOf(descriptorSet, setField.file).find((one) => textOf(one, fileField.name) === fileName);
  if (file === undefined) return false;
  const prefix = `${textOf(file, fileField.package)}.`;
  const path = (fullName.startsWith(prefix) ? fullName.slice(prefix.length) : fullName).split('.');
  if (path.length > nestingMax) return false;
  let messages = valuesOf(file, fileField.message);
  for (const name of path) {
    const message = messages.find((one) => textOf(one, messageField.name) === name);
    if (message === undefined) return false;
    messages = valuesOf(message, messageField.nested);
  }
  return true;
}

function textOf(message: Buffer, field: number): string {
  return valuesOf(message, field).at(-1)?.toString('utf8') ?? '';
}

/** 0 if the field is absent. */
function numberOf(message: Buffer, field: number): number {
  let value = 0;
  for (const reader = new WireReader(message); reader.next();) {
    if (reader.field === field) value = reader.int32();
    else reader.skip();
  }
  return value;
}

/** The values of a repeated string or message field. */
function valuesOf(message: Buffer, field: number): Buffer[] {
  const values: Buffer[] = [];
  for (const reader = new WireReader(message); reader.next();) {
    if (reader.field === field) values.push(reader.bytes() as Buffer);
    else reader.skip();
  }
  return values;
}
