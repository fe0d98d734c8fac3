const digits = Uint8Array.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/', (digit) => digit.charCodeAt(0));
const padding = 0x3d;
const batchSizeTag = 0x30;
const scratch = new Uint8Array(16);

/**
 * The ids of all messages in a batch of fewer than 16,384. An id is the base64 of a protobuf message that ends with the
 * batch index and the batch size, so only its last characters vary.
 */
export function batchIds(firstId: string, count: number): string[] {
  const first = atob(firstId);
  const indexAt = first.length - (count < 0x80 ? 3 : 4);
  const carried = indexAt % 3;
  const prefix = firstId.slice(0, ((indexAt - carried) / 3) * 4);
  for (let i = 0; i < carried; i++) scratch[i] = first.charCodeAt(indexAt - carried + i);
  const ids: string[] = [];
  for (let index = 0; index < count; index++) {
    const tagAt = writeVarint(carried, index);
    scratch[tagAt] = batchSizeTag;
    const end = writeVarint(tagAt + 1, count);
    scratch[end] = 0;
    let id = prefix;
    for (let at = 0; at < end; at += 3) id += base64Group(at, end - at);
    ids.push(id);
  }
  return ids;
}

function writeVarint(at: number, value: number): number {
  scratch[at] = value < 0x80 ? value : value | 0x80;
  scratch[at + 1] = value >> 7;
  return at + (value < 0x80 ? 1 : 2);
}

function base64Group(at: number, bytesLeft: number): string {
  const bits = ((scratch[at] as number) << 16) | ((scratch[at + 1] as number) << 8) | (scratch[at + 2] as number);
  return String.fromCharCode(digit(bits >> 18), digit(bits >> 12), bytesLeft > 1 ? digit(bits >> 6) : padding, bytesLeft > 2 ? digit(bits) : padding);
}

function digit(bits: number): number {
  return digits[bits & 63] as number;
}
