/** As docs/reference/websocket-api.md tells clients to write and read binary frames. */

export interface ClientMessage {
  payload: Uint8Array;
  [member: string]: unknown;
}

export function binaryFrame(messages: readonly ClientMessage[]): Buffer {
  const list = new TextEncoder().encode(JSON.stringify(messages.map(({ payload, ...rest }) => ({ size: payload.length, ...rest }))));
  const size = Buffer.alloc(4);
  size.writeUInt32BE(list.length);
  return Buffer.concat([size, list, ...messages.map(({ payload }) => payload)]);
}

export function messagesOf(frame: Buffer): ClientMessage[] {
  const listEnd = 4 + frame.readUInt32BE(0);
  let at = listEnd;
  return (JSON.parse(frame.toString('utf8', 4, listEnd)) as { size: number }[]).map(({ size, ...rest }) => {
    at += size;
    return { ...rest, payload: frame.subarray(at - size, at) };
  });
}
