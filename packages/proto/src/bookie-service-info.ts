import { decoding, Malformed, protoErrors } from './errors.ts';
import { MessageFormat } from './message-format.ts';

/** One way to reach a bookie. */
export interface BookieEndpoint {
  /** What it is for: `bookie` (entries), `httpserver`; Daybook's own gRPC service has an id of its own, so that BookKeeper clients do not try it. */
  readonly id: string;
  readonly port: number;
  readonly host: string;
  /** `bookie-rpc`, `http`, ... */
  readonly protocol: string;
  readonly auth: readonly string[];
  readonly extensions: readonly string[];
}

/** What a bookie registers about itself: BookKeeper's BookieServiceInfoFormat. An empty record (old bookies) has nothing in it. */
export interface BookieServiceInfo {
  readonly endpoints: readonly BookieEndpoint[];
  readonly properties: ReadonlyMap<string, string>;
}

const format = new MessageFormat<{ endpoints: readonly BookieEndpoint[]; properties: { key: string; value?: string }[] }>(
  'records',
  'BookieServiceInfo',
);

export function encodeBookieServiceInfo({ endpoints, properties }: BookieServiceInfo): Buffer {
  return format.encode({ endpoints, properties: Array.from(properties, ([key, value]) => ({ key, value })) });
}

/** Throws `PROTO_SERVICE_INFO_MALFORMED`. */
export function decodeBookieServiceInfo(bytes: Uint8Array): BookieServiceInfo {
  return decoding(protoErrors.SERVICE_INFO_MALFORMED, () => {
    const { endpoints, properties } = format.decode(bytes);
    for (const { id, host, protocol, port } of endpoints) {
      if (id === '' || host === '' || protocol === '' || port < 0 || port > 65_535) throw new Malformed('an endpoint is not complete');
    }
    return { endpoints, properties: new Map(properties.map(({ key, value = '' }) => [key, value])) };
  });
}
