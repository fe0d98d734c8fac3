import { type BookieId, decodeBookieServiceInfo } from '@daybook/proto';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import type { RegisteredBookie } from './bookie-record.ts';

/**
 * Interprets the registration of an Apache bookie. Its incarnation identifies the last write of its cookie, which
 * formatting repeats with the same contents. Throws `PROTO_SERVICE_INFO_MALFORMED`, or a RangeError without an address.
 */
export async function readApacheBookie(store: MetadataStore, bookieId: BookieId, record: Uint8Array, isWritable: boolean): Promise<RegisteredBookie> {
  const { endpoints } = decodeBookieServiceInfo(record);
  const rpc = endpoints.find(({ protocol }) => protocol === 'bookie-rpc');
  const http = endpoints.find(({ id }) => id === 'httpserver');
  // Old releases register an empty record under their address.
  const address = rpc === undefined ? bookieId : `${rpc.host}:${rpc.port}`;
  const port = Number(/.:(\d+)$/.exec(address)?.[1]);
  if (!(port >= 1 && port <= 65_535)) throw new RangeError(`"${address}" is not host:port`);
  const cookie = await store.get(paths.cookie(bookieId));
  return {
    bookieId,
    address,
    httpAddress: http === undefined ? '' : `${http.host === '0.0.0.0' ? (rpc ?? http).host : http.host}:${http.port}`,
    incarnation: `apache-${cookie?.writeId ?? cookie?.version ?? 'unknown'}`,
    isWritable,
    isApache: true,
    ...(rpc?.extensions.includes('tls') && { isEncrypted: true }),
  };
}

/** Asks the store, not a cache, whether an Apache bookie is registered at the same address with the same disks. */
export async function isCurrentApacheBookie(store: MetadataStore, { bookieId, address, incarnation }: RegisteredBookie): Promise<boolean> {
  const record = (await store.get(paths.availableBookie(bookieId))) ?? (await store.get(paths.readOnlyBookie(bookieId)));
  const current = record && (await readApacheBookie(store, bookieId, record.value, false));
  return current?.address === address && current.incarnation === incarnation;
}
