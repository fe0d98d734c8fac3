import { ByteReader, ByteWriter } from '@daybook/runtime';

/* The bodies of ZooKeeper's data requests and responses, in its Jute encoding. The library has no `sync` and no `multiRead`. */

export const opCodes = { create: 1, delete: 2, getData: 4, setData: 5, getChildren: 8, sync: 9, check: 13, multi: 14, multiRead: 22 } as const;

/** Who has all permissions on a key. */
export interface Grantee {
  readonly scheme: string;
  readonly id: string;
}

export const anybody: Grantee = { scheme: 'world', id: 'anyone' };
/** The server replaces it with every identity of the session: its credentials, and its client certificate. */
export const thisSession: Grantee = { scheme: 'auth', id: '' };

export type Operation =
  | { readonly kind: 'create'; readonly path: string; readonly value: Buffer; readonly flags: number; readonly grantee: Grantee }
  | { readonly kind: 'setData'; readonly path: string; readonly value: Buffer; readonly version: number }
  | { readonly kind: 'delete' | 'check'; readonly path: string; readonly version: number }
  | { readonly kind: 'getData' | 'getChildren' | 'sync'; readonly path: string };

export interface NodeData {
  value: Buffer;
  version: number;
  /** The session that holds it, all zero when it stays. */
  owner: Buffer;
  /** How many children it ever had. */
  childrenMade: number;
  /** The zxid of the last write. */
  writeId: string;
  createdZxid: bigint;
}

/** Has only the member that applies to its operation. In a failed transaction, the operations before the failed one have the code 0. */
export interface Result {
  readonly path?: string;
  readonly node?: NodeData;
  readonly children?: string[];
  readonly errorCode?: number;
}

const allPermissions = 31;
const statBytes = 68;
const noValue = Buffer.alloc(0);
const errorNames: Readonly<Record<number, string>> = {
  [-4]: 'CONNECTION_LOSS',
  [-6]: 'UNIMPLEMENTED',
  [-7]: 'OPERATION_TIMEOUT',
  [-8]: 'BAD_ARGUMENTS',
  [-101]: 'NO_NODE',
  [-102]: 'NO_AUTH',
  [-103]: 'BAD_VERSION',
  [-108]: 'NO_CHILDREN_FOR_EPHEMERALS',
  [-110]: 'NODE_EXISTS',
  [-111]: 'NOT_EMPTY',
  [-112]: 'SESSION_EXPIRED',
  [-114]: 'INVALID_ACL',
};

export function errorNameOf(code: number): string {
  return errorNames[code] ?? `error ${code}`;
}

/** A whole frame, with room for the request number at offset 4. Several operations are all reads or all writes. */
export function encodeRequest(operations: readonly Operation[], { asMulti }: { asMulti: boolean }): Buffer {
  const [first] = operations as [Operation];
  const isRead = first.kind === 'getData' || first.kind === 'getChildren';
  const writer = new ByteWriter().zeros(8).i32(opCodes[asMulti ? (isRead ? 'multiRead' : 'multi') : first.kind]);
  for (const operation of operations) {
    if (asMulti) writer.i32(opCodes[operation.kind]).u8(0).i32(-1);
    writeOperation(writer, operation);
  }
  if (asMulti) writer.i32(-1).u8(1).i32(-1);
  writer.setU32(0, writer.position - 4);
  return writer.written();
}

/** `body` follows the response's header. */
export function decodeResponse(body: Buffer, operations: readonly Operation[], { asMulti }: { asMulti: boolean }): Result[] {
  const reader = new ByteReader(body);
  return operations.map(({ kind }) => {
    if (!asMulti) return readResult(reader, kind);
    const type = reader.i32();
    reader.skip(5);
    return type === -1 ? { errorCode: reader.i32() } : readResult(reader, kind);
  });
}

function writeOperation(writer: ByteWriter, operation: Operation): void {
  const bytes = (value: Uint8Array): unknown => writer.i32(value.length).bytes(value);
  bytes(Buffer.from(operation.path));
  if ('value' in operation) bytes(operation.value);
  if ('version' in operation) writer.i32(operation.version);
  if (operation.kind === 'getData' || operation.kind === 'getChildren') writer.u8(0);
  if (operation.kind !== 'create') return;
  writer.i32(1).i32(allPermissions);
  for (const text of [operation.grantee.scheme, operation.grantee.id]) bytes(Buffer.from(text));
  writer.i32(operation.flags);
}

function readResult(reader: ByteReader, kind: Operation['kind']): Result {
  const text = (): string => reader.text(reader.i32());
  if (kind === 'create') return { path: text() };
  if (kind === 'getChildren') return { children: Array.from({ length: reader.i32() }, text) };
  if (kind === 'setData') return { node: nodeOf(noValue, reader.bytes(statBytes)) };
  return kind === 'getData' ? { node: nodeOf(reader.bytes(Math.max(0, reader.i32())), reader.bytes(statBytes)) } : {};
}

function nodeOf(value: Buffer, stat: Buffer): NodeData {
  return {
    value,
    createdZxid: stat.readBigInt64BE(0),
    writeId: stat.toString('hex', 8, 16),
    version: stat.readInt32BE(32),
    owner: stat.subarray(44, 52),
    // ZooKeeper counts the changes of the list of children: twice those that it has created, less those that exist.
    childrenMade: (stat.readInt32BE(36) + stat.readInt32BE(56)) / 2,
  };
}
