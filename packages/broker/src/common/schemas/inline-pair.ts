import type { Schema } from '../contract/schemas.ts';

/** Whether a payload contains both the key and the value. That is the default of Pulsar's key-value schemas. */
export function isInline({ type, properties }: Schema): boolean {
  return type === 'KEY_VALUE' && (properties['kv.encoding.type'] ?? 'INLINE') === 'INLINE';
}

/** Each part follows its 4-byte length, which is -1 for null. */
export function encodeInlinePair(key: Buffer | undefined, value: Buffer): Buffer {
  const prefixed = (part: Buffer | undefined): Buffer[] => {
    const length = Buffer.alloc(4);
    length.writeInt32BE(part?.length ?? -1);
    return part === undefined ? [length] : [length, part];
  };
  return Buffer.concat([key, value].flatMap(prefixed));
}

/** Undefined if the lengths do not match the payload. */
export function inlineValueOf(payload: Buffer): Buffer | undefined {
  const endOf = (start: number): number => start + 4 + (start + 4 > payload.length ? 0 : Math.max(0, payload.readInt32BE(start)));
  const keyEnd = endOf(0);
  return endOf(keyEnd) === payload.length ? payload.subarray(keyEnd + 4) : undefined;
}
