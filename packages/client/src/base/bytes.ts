/** Big-endian. A `DataView` for each frame would be an allocation on the path of every message. */
export function uint32At(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let index = at; index < at + 4; index++) value = value * 256 + (bytes[index] ?? 0);
  return value;
}
