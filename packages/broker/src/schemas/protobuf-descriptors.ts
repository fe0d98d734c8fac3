const lengthDelimited = 2;
const fixedBytes: Readonly<Record<number, number>> = { 1: 8, 5: 4 };

/* Field numbers of google/protobuf/descriptor.proto. */
const setField = { file: 1 } as const;
const fileField = { name: 1, package: 2, message: 4 } as const;
const messageField = { name: 1, nested: 3 } as const;
const nestingMax = 100;

/** Whether a file of a serialized FileDescriptorSet defines a message. Throws a `RangeError` for malformed bytes. */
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

/** The values of a repeated string or message field. */
function valuesOf(message: Buffer, field: number): Buffer[] {
  const values: Buffer[] = [];
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = message.readUInt8(at++);
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < message.length) {
    const tag = varint();
    const wireType = tag % 8;
    if (wireType === 0) varint();
    else {
      const length = wireType === lengthDelimited ? varint() : fixedBytes[wireType];
      if (length === undefined || !(at + length <= message.length)) throw new RangeError('malformed descriptor');
      if (tag === field * 8 + lengthDelimited) values.push(message.subarray(at, at + length));
      at += length;
    }
  }
  return values;
}
