import { decoding, protoErrors } from '../errors.ts';
import { FieldCodec, type Shape, WireWriter } from '../wire/fields.ts';
import { WireReader } from '../wire/reader.ts';

const messageId = { ledgerId: [1, 'number', '!'], entryId: [2, 'number', '!'] } as const;
/** `incarnation` is Daybook's own field: it names the history of the topic that the position belongs to. Pulsar drops it. */
const clusterPosition = { cluster: [1, 'string', '!'], position: [2, messageId, '!'], incarnation: [100, 'string'] } as const;

/** A message by the cluster that it was published to, and its position and publish time there. */
const cancelledMessage = {
  origin: [1, 'string', '!'],
  position: [2, messageId, '!'],
  publishTimeMs: [3, 'number', '!'],
  batchIndex: [4, 'number'],
  /** It stands for its job in a listing. */
  isJob: [5, 'bool'],
} as const;

/** Daybook's own fields of an update, which Pulsar and release 0.4.0 skip: docs/internals/geo-replication.md. */
const updateExtensions = {
  generation: [100, 'number'],
  /** Replaces `clusters` for a subscription that no consumer has moved yet. It moves only the copy that this generation has created. */
  start: [101, clusterPosition],
  /** The subscription has also passed the entries up to here, until the first that is at or after its origin's `unconsumed` position. */
  next: [102, clusterPosition],
  unconsumed: [103, clusterPosition, '*'],
  /** The subscription's filter, which is empty if it has none. A copy that no consumer has used leaves it out. */
  filter: [104, 'string'],
  /** A user token has used the subscription. */
  isOfUser: [105, 'bool'],
  /** An update without `clusters` carries these cancellations, the last of which has the serial `cancelledUpTo`. */
  cancelled: [106, cancelledMessage, '*'],
  cancelledUpTo: [107, 'number'],
  /** The response to that, once they are stored. */
  confirmedUpTo: [108, 'number'],
} as const;

/** The markers of replicated subscriptions that travel between clusters, from PulsarMarkers.proto. */
const markerTable = {
  request: [10, { snapshotId: [1, 'string', '!'], sourceCluster: [2, 'string'] }],
  response: [11, { snapshotId: [1, 'string', '!'], cluster: [2, clusterPosition, '!'] }],
  update: [13, { subscription: [1, 'string', '!'], clusters: [2, clusterPosition, '*'], ...updateExtensions }],
} as const;

type Kind = keyof typeof markerTable;
export type ClusterPosition = Shape<typeof clusterPosition>;
export type CancelledMessage = Shape<typeof cancelledMessage>;
export type SubscriptionMarker = { [K in Kind]: { readonly kind: K } & Shape<(typeof markerTable)[K][1]> }[Kind];

const codecs = Object.entries(markerTable).map(([kind, [type, fields]]) => ({ kind, type: type as number, codec: new FieldCodec(fields) }));
const scratch = new WireWriter();

export function encodeMarker(marker: SubscriptionMarker): { type: number; payload: Buffer } {
  const { type, codec } = codecs.find(({ kind }) => kind === marker.kind) as (typeof codecs)[number];
  scratch.end = 0;
  codec.writeFields(marker, scratch);
  return { type, payload: Buffer.from(scratch.bytes.subarray(0, scratch.end)) };
}

/** Undefined for a marker of another type. Throws `PROTO_COMMAND_MALFORMED`. */
export function decodeMarker({ type, payload }: { readonly type: number; readonly payload: Uint8Array }): SubscriptionMarker | undefined {
  const found = codecs.find((one) => one.type === type);
  if (found === undefined) return undefined;
  return decoding(protoErrors.COMMAND_MALFORMED, () => ({ kind: found.kind, ...found.codec.read(new WireReader(payload)) }) as SubscriptionMarker);
}
