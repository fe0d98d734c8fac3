import { type BookieEndpoint, type BookieId, decodeBookieServiceInfo, encodeBookieServiceInfo } from '@daybook/proto';
import { ownFeatureLevel } from '../store/feature-levels.ts';

/** A bookie that is up, as it registered itself. */
export interface RegisteredBookie {
  bookieId: BookieId;
  /** Where its gRPC service listens, `host:port`; empty when it runs in this process. */
  address: string;
  /** The IP address behind the name in `address`. Clients connect to it, because DNS caches lag behind a restart. */
  ip?: string | undefined;
  /** Where its HTTP service listens, `host:port`; empty without one. */
  httpAddress: string;
  /** Identity of its disks, new whenever they are formatted: another incarnation under the same id is another bookie. */
  incarnation: string;
  isWritable: boolean;
  /** All of its ledger directories are above the warning threshold. This has a key of its own. */
  isNearlyFull?: boolean;
  /** Its gRPC service takes only encrypted connections, from who has a certificate of the cluster. */
  isEncrypted?: boolean;
  /** A bookie of Apache BookKeeper: `address` speaks only its protocol, and `isEncrypted` means that it offers TLS. */
  isApache?: boolean;
  /** Absent if it is the level of this build. */
  featureLevel?: number;
  /** The bookie responds to roll calls. Decoding omits this field: use {@link advertisesRollCall}. */
  supportsRollCall?: boolean;
}

/** BookKeeper's name for a bookie's HTTP service. */
const httpEndpoint = { id: 'httpserver', protocol: 'http' };
/** What Apache BookKeeper's clients look for. Our bookies serve it on the same port as gRPC. */
const bookkeeperEndpoint = { id: 'bookie', protocol: 'bookie-rpc' };
/** A bookie of any release speaks gRPC exactly if it registers this endpoint. */
const grpcEndpoint = { id: 'daybook-bookie', protocol: 'daybook-grpc' };
/** The extension of a bookie's gRPC service by which others know that they have to encrypt. */
const tlsExtension = 'tls';
const incarnationProperty = 'daybook.incarnation';
const ipProperty = 'daybook.ip';
const featureLevelProperty = 'daybook.featureLevel';
const rollCallProperty = 'daybook.rollCall';

/** What a bookie writes at its ephemeral key: BookKeeper's BookieServiceInfo, with our endpoint and the incarnation as a property. */
export function encodeBookieRecord(bookie: RegisteredBookie): Buffer {
  const endpoints: BookieEndpoint[] = [];
  if (bookie.httpAddress !== '') endpoints.push(endpointOf(httpEndpoint, bookie.httpAddress));
  if (bookie.address !== '') endpoints.push(endpointOf(grpcEndpoint, bookie.address, bookie.isEncrypted ? [tlsExtension] : []));
  if (bookie.address !== '') endpoints.push(endpointOf(bookkeeperEndpoint, bookie.address));
  const properties = new Map([
    [incarnationProperty, bookie.incarnation],
    [featureLevelProperty, String(bookie.featureLevel ?? ownFeatureLevel)],
  ]);
  if (bookie.ip !== undefined) properties.set(ipProperty, bookie.ip);
  if (bookie.supportsRollCall) properties.set(rollCallProperty, 'true');
  return encodeBookieServiceInfo({ endpoints, properties });
}

/** Undefined for a bookie that is not one of ours (BookKeeper's own). Throws `PROTO_SERVICE_INFO_MALFORMED`. */
export function decodeBookieRecord(bookieId: BookieId, bytes: Uint8Array, isWritable: boolean): RegisteredBookie | undefined {
  const { endpoints, properties } = decodeBookieServiceInfo(bytes);
  const incarnation = properties.get(incarnationProperty);
  if (incarnation === undefined) return undefined;
  const address = (id: string) => {
    const endpoint = endpoints.find((each) => each.id === id);
    return endpoint === undefined ? '' : `${endpoint.host}:${endpoint.port}`;
  };
  const isEncrypted = endpoints.some(({ id, extensions }) => id === grpcEndpoint.id && extensions.includes(tlsExtension));
  const ip = properties.get(ipProperty);
  const at = { address: address(grpcEndpoint.id), ...(ip !== undefined && { ip }), httpAddress: address(httpEndpoint.id) };
  // Releases before 0.3.0 advertise no level.
  const featureLevel = Number(properties.get(featureLevelProperty)) || 2;
  return { bookieId, ...at, incarnation, isWritable, ...(isEncrypted && { isEncrypted }), ...(featureLevel !== ownFeatureLevel && { featureLevel }) };
}

/** Throws `PROTO_SERVICE_INFO_MALFORMED`. */
export function advertisesRollCall(record: Uint8Array): boolean {
  return decodeBookieServiceInfo(record).properties.has(rollCallProperty);
}

function endpointOf(kind: { id: string; protocol: string }, address: string, extensions: readonly string[] = []): BookieEndpoint {
  const colon = address.lastIndexOf(':');
  return { ...kind, host: address.slice(0, colon), port: Number(address.slice(colon + 1)), auth: [], extensions };
}

/** A bookie in this process: reached by direct calls, without addresses. */
export function inProcessBookie(bookieId: BookieId, incarnation: string): RegisteredBookie {
  return { bookieId, address: '', httpAddress: '', incarnation, isWritable: true };
}
