import { isIP } from 'node:net';
import { type ConnectionOptions, checkServerIdentity, type PeerCertificate } from 'node:tls';
import type { RegisteredBookie } from '@daybook/metadata';
import {
  type Addressed,
  type AppendBatch,
  type AwaitLacReply,
  type AwaitLacRequest,
  type BookieCode,
  type BookieId,
  type BookieIdentity,
  type BookieInfoReply,
  type BookieMethod,
  type BookieService,
  bookieMessageBytesMax,
  bookieServiceDefinition,
  type CodeReply,
  clusterProof,
  clusterProofHeader,
  type EntryId,
  type FenceRequest,
  type ForceRequest,
  type LacReply,
  type LedgerId,
  type ListEntriesReply,
  type NumberedRead,
  type ReadReply,
  type ReadRequest,
  type WriteLacRequest,
} from '@daybook/proto';
import { appendFrameParts, streamFrame, streamOpening } from '@daybook/proto/internal';
import { type Clock, DaybookError, type Logger, silentLogger } from '@daybook/runtime';
import { type CertificateFiles, rareWarnings } from '@daybook/runtime/real';
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  connectivityState,
  credentials,
  experimental,
  InterceptingCall,
  type Interceptor,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { AppendStream, type AppendTransport, type AppendTransportEvents } from './append-stream.ts';
import { bookieAccessErrors } from './bookie-access-errors.ts';
import type { BookieConnection } from './bookie-pool.ts';
import { ReadStream, type ReadTransport, type ReadTransportEvents } from './read-stream.ts';
import { StreamSocket, type StreamSocketOptions } from './stream-socket.ts';

export { bookieAccessErrors };

export interface GrpcBookieOptions {
  clock: Clock;
  /** Unanswered appends to one bookie, all ledgers together. Default 128 MiB, twice what a broker has in flight. */
  outstandingBytesMax?: number;
  /** Default 5,000. */
  appendTimeoutMs?: number;
  /** Of reads, fences and the rest. Default 5,000. */
  requestTimeoutMs?: number;
  /** By which the processes of a cluster know each other. */
  clusterSecret?: string | undefined;
  /** The certificate of this process, for bookies that take only encrypted connections. */
  certificates?: (experimental.CertificateProvider & Pick<CertificateFiles, 'current'>) | undefined;
  logger?: Logger | undefined;
  /** Told of each call that fails for one of {@link bookieAccessErrors}. Default: the log says so now and then. */
  onRefused?: ((reason: DaybookError) => void) | undefined;
}

const channelOptions: ChannelOptions = {
  'grpc.max_receive_message_length': bookieMessageBytesMax,
  'grpc.max_send_message_length': bookieMessageBytesMax,
  'grpc.enable_retries': 0,
  // Otherwise `http_proxy` would divert fences, while appends on plain sockets keep working.
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
  // One connection per pool, so that closing one pool's never touches another's.
  'grpc.use_local_subchannel_pool': 1,
  // The default of 120 s would keep a restarted bookie away for minutes.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 2_000,
  // By default a name that stands for another machine now is looked up again after 30 s.
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  // Finds out about a peer that vanished without a word.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc-node.flow_control_window': 4 * 1024 * 1024,
};

/** Long polls over one connection; a bookie takes a few more. */
const waitingCountMax = 1_000;

interface Via {
  readonly client: Client;
  readonly timeoutMs: number;
  readonly stop: AbortSignal | undefined;
}

interface Way {
  readonly address: string;
  readonly proof: string | undefined;
  readonly credentials: ChannelCredentials;
  /** For the streams' own sockets. Undefined if they are not encrypted. */
  tls(): ConnectionOptions | undefined;
}

/** TLS knows no addresses as names of servers, and Node warns of them: another name is asked for, and the certificate is compared with the address itself. */
const nameAskedFor = 'bookie';

function newClient({ address, proof, credentials: shown }: Way): Client {
  const name = shown._isSecure() && isIP(hostOf(address)) !== 0 && { 'grpc.ssl_target_name_override': nameAskedFor };
  return new Client(address, shown, { ...channelOptions, ...name, ...(proof !== undefined && { interceptors: [showing(proof)] }) });
}

/** What the bookie says of itself in the metadata decides, so that a cluster which runs can be encrypted process by process. */
function credentialsFor(
  { bookieId, address, isEncrypted = false }: RegisteredBookie,
  { certificates, logger }: GrpcBookieOptions,
  onRefused: (reason: DaybookError) => void,
): ChannelCredentials {
  if (isEncrypted && certificates !== undefined) {
    return experimental.createCertificateProviderChannelCredentials(certificates, certificates, {
      checkServerIdentity: identityCheckFor(address),
    });
  }
  if (isEncrypted) onRefused(bookieAccessErrors.NO_CERTIFICATE(bookieId));
  else if (certificates !== undefined) logger?.warn({ bookieId, address }, 'this bookie has no certificate yet: connections to it are not encrypted');
  return credentials.createInsecure();
}

function identityCheckFor(address: string): (name: string, certificate: PeerCertificate) => Error | undefined {
  return (_name, certificate) => checkServerIdentity(hostOf(address), certificate);
}

function inLog({ address }: RegisteredBookie, { clock, logger = silentLogger }: GrpcBookieOptions): (reason: DaybookError) => void {
  const tell = rareWarnings({ clock, logger });
  return (reason) => tell(address, reason.message);
}

/** The certificate is still verified against the registered name. */
function dialAddress({ address, ip }: RegisteredBookie): string {
  if (ip === undefined) return address;
  return `${isIP(ip) === 6 ? `[${ip}]` : ip}${address.slice(address.lastIndexOf(':'))}`;
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '');
}

/** Every call and stream begins with it. */
function showing(proof: string): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, listener, next) => {
        metadata.set(clusterProofHeader, proof);
        next(metadata, listener);
      },
    });
}

/** A connection to a bookie in another process. It says in each request which disks it means, so a stranger at the address refuses (rule "a request names the disks it means"). */
export function connectGrpcBookie(bookie: RegisteredBookie, options: GrpcBookieOptions): BookieConnection {
  const service = new GrpcBookie(bookie, options);
  return { service, renew: () => service.renew(), close: () => service.close() };
}

class GrpcBookie implements BookieService {
  readonly copiesBatches = true;
  readonly bookieId: BookieId;
  readonly #clock: Clock;
  readonly #expected: BookieIdentity;
  readonly #way: Way;
  #client: Client;
  /** Of those who wait for a last-add-confirmed; made when somebody does. */
  #waitingClient: Client | undefined;
  #waitingCount = 0;
  #isClosed = false;
  readonly #appends: AppendStream;
  readonly #reads: ReadStream;
  readonly #requestTimeoutMs: number;
  readonly #onRefused: (reason: DaybookError) => void;

  constructor(bookie: RegisteredBookie, options: GrpcBookieOptions) {
    this.bookieId = bookie.bookieId;
    this.#clock = options.clock;
    this.#onRefused = options.onRefused ?? inLog(bookie, options);
    this.#expected = { bookieId: bookie.bookieId, incarnation: bookie.incarnation };
    const proof = options.clusterSecret === undefined ? undefined : clusterProof(options.clusterSecret, this.#expected);
    const certificates = bookie.isEncrypted ? options.certificates : undefined;
    this.#way = {
      address: dialAddress(bookie),
      proof,
      credentials: credentialsFor(bookie, options, this.#onRefused),
      tls: () => certificates && { ...certificates.current, checkServerIdentity: identityCheckFor(bookie.address) },
    };
    this.#client = newClient(this.#way);
    this.#requestTimeoutMs = options.requestTimeoutMs ?? 5_000;
    this.#appends = new AppendStream({
      clock: options.clock,
      expected: this.#expected,
      open: (events) => this.#openAppends(events),
      outstandingBytesMax: options.outstandingBytesMax ?? 128 * 1024 * 1024,
      timeoutMs: options.appendTimeoutMs ?? 5_000,
    });
    this.#reads = new ReadStream({
      clock: options.clock,
      expected: this.#expected,
      open: (events) => this.#openReads(events),
      timeoutMs: this.#requestTimeoutMs,
    });
  }

  append(batch: AppendBatch, done: (code: BookieCode) => void): void {
    this.#appends.append(batch, done);
  }

  read(request: ReadRequest): Promise<ReadReply> {
    return this.#reads.read(request);
  }

  /** A message on the read stream costs a tenth of a call. */
  async fence(request: FenceRequest): Promise<LacReply> {
    const { fence } = bookieServiceDefinition;
    const asRead = { ledgerId: request.ledgerId, entryIds: [0 as EntryId], bytesMax: 0, fenceWithKey: request.masterKey };
    const { code, entries, isFence } = await this.#reads.read(asRead, true);
    // Only the response to a fence can confirm one.
    if (!isFence) return { code: code === 'OK' ? 'IO_ERROR' : code };
    try {
      return fence.responseDeserialize(entries[0] ?? Buffer.alloc(0));
    } catch (error) {
      if (error instanceof DaybookError) return { code: 'IO_ERROR' };
      throw error;
    }
  }

  readLac(ledgerId: LedgerId): Promise<LacReply> {
    return this.#call(bookieServiceDefinition.readLac, this.#addressed(ledgerId), (code) => ({ code }));
  }

  /** Over a connection of its own, so that those who wait never stand in the way of reads; beyond what one connection takes they have to ask again later. */
  async awaitLac(request: AwaitLacRequest, stop?: AbortSignal): Promise<AwaitLacReply> {
    if (this.#isClosed) return { code: 'UNAVAILABLE' };
    if (this.#waitingCount >= waitingCountMax) return { code: 'TOO_MANY_REQUESTS' };
    this.#waitingCount++;
    try {
      this.#waitingClient ??= newClient(this.#way);
      const via = { client: this.#waitingClient, timeoutMs: request.timeoutMs + this.#requestTimeoutMs, stop };
      return await this.#call<Addressed<AwaitLacRequest>, AwaitLacReply>(
        bookieServiceDefinition.awaitLac,
        this.#addressed(request),
        (code) => ({ code }),
        via,
      );
    } finally {
      this.#waitingCount--;
    }
  }

  writeLac(request: WriteLacRequest): Promise<CodeReply> {
    return this.#call(bookieServiceDefinition.writeLac, this.#addressed(request), (code) => ({ code }));
  }

  force(request: ForceRequest): Promise<CodeReply> {
    return this.#call(bookieServiceDefinition.force, this.#addressed(request), (code) => ({ code }));
  }

  listEntries(ledgerId: LedgerId): Promise<ListEntriesReply> {
    return this.#call(bookieServiceDefinition.listEntries, this.#addressed(ledgerId), (code) => ({ code, runs: [] }));
  }

  info(): Promise<BookieInfoReply> {
    return this.#call(bookieServiceDefinition.info, this.#expected, (code) => ({ code, totalBytes: 0, freeBytes: 0 }));
  }

  /** Rather than with the first request, which would fail: a bookie in a new container has another address. */
  renew(): void {
    if (this.#isClosed || this.#client.getChannel().getConnectivityState(false) === connectivityState.READY) return;
    this.#client.close();
    this.#client = newClient(this.#way);
    this.#client.getChannel().getConnectivityState(true);
    this.#waitingClient?.close();
    this.#waitingClient = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#appends.close();
    this.#reads.close();
    this.#client.close();
    this.#waitingClient?.close();
  }

  #addressed<Request>(request: Request): Addressed<Request> {
    return { expected: this.#expected, request };
  }

  #call<Request, Reply>(
    method: BookieMethod<Request, Reply>,
    request: Request,
    failed: (code: BookieCode) => Reply,
    { client, timeoutMs, stop }: Via = { client: this.#client, timeoutMs: this.#requestTimeoutMs, stop: undefined },
  ): Promise<Reply> {
    return new Promise((resolve) => {
      const deadline = this.#clock.wallMs() + timeoutMs;
      try {
        const { path, requestSerialize, responseDeserialize } = method;
        const call = client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, { deadline }, (error, reply) => {
          stop?.removeEventListener('abort', cancel);
          resolve(error === null && reply !== undefined ? reply : failed(this.#codeOf(error)));
        });
        const cancel = () => call.cancel();
        stop?.addEventListener('abort', cancel, { once: true });
        if (stop?.aborted) cancel();
      } catch {
        resolve(failed('UNAVAILABLE')); // The client was closed.
      }
    });
  }

  #codeOf(error: ServiceError | null): BookieCode {
    if (error?.code === status.UNAUTHENTICATED) this.#onRefused(bookieAccessErrors.OTHER_SECRET(this.bookieId));
    // What is wrong with a certificate nobody else can say: the bookie only sees that the connection ends.
    else if (error?.code === status.UNAVAILABLE && this.#way.credentials._isSecure() && /certificate|SSL/i.test(error.details))
      this.#onRefused(bookieAccessErrors.BAD_CERTIFICATE(this.bookieId, error.details));
    return codeOf(error);
  }

  /** Undefined if the stream has to use gRPC. */
  #socketFor(stream: 'append' | 'read'): Pick<StreamSocketOptions<unknown, unknown>, 'clock' | 'host' | 'port' | 'tls' | 'opening'> | undefined {
    const { address, proof, tls } = this.#way;
    const port = Number(address.slice(address.lastIndexOf(':') + 1));
    if (!(Number.isInteger(port) && port > 0 && port < 65_536)) return undefined;
    return { clock: this.#clock, host: hostOf(address), port, tls: tls(), opening: streamOpening(stream, proof) };
  }

  #openAppends(events: AppendTransportEvents): AppendTransport {
    const socket = this.#socketFor('append');
    const fallBack = () => this.#openGrpcAppends(events);
    if (socket === undefined) return fallBack();
    const { reply: received, drained, ended } = events;
    const decode = bookieServiceDefinition.append.responseDeserialize;
    return new StreamSocket({ ...socket, encode: appendFrameParts, decode, received, drained, ended, fallBack });
  }

  #openReads(events: ReadTransportEvents): ReadTransport {
    const socket = this.#socketFor('read');
    const fallBack = () => this.#openGrpcReads(events);
    if (socket === undefined) return fallBack();
    const { requestSerialize, responseDeserialize: decode } = bookieServiceDefinition.streamedRead;
    const encode = (request: NumberedRead) => [streamFrame(requestSerialize(request))];
    return new StreamSocket({
      ...socket,
      encode,
      decode,
      received: events.part,
      drained: () => {},
      ended: () => events.ended('UNAVAILABLE'),
      fallBack,
    });
  }

  #openGrpcAppends(events: AppendTransportEvents): AppendTransport {
    const { path, requestSerialize, responseDeserialize } = bookieServiceDefinition.append;
    const call = this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    call.on('data', events.reply);
    call.on('drain', events.drained);
    call.on('error', (error: ServiceError) => {
      this.#codeOf(error);
      events.ended();
    });
    call.on('end', events.ended);
    return {
      write: (request) => call.write(request),
      cancel: () => call.cancel(),
    };
  }

  #openGrpcReads(events: ReadTransportEvents): ReadTransport {
    const { path, requestSerialize, responseDeserialize } = bookieServiceDefinition.streamedRead;
    const call = this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    call.on('data', events.part);
    call.on('error', (error: ServiceError) => events.ended(this.#codeOf(error)));
    call.on('end', () => events.ended('UNAVAILABLE'));
    return {
      write: (request) => void call.write(request),
      cancel: () => call.cancel(),
    };
  }
}

/** None of these is a negative: what failed on the way is unknown (rule "cannot read is not absent"). */
function codeOf(error: ServiceError | null): BookieCode {
  switch (error?.code) {
    case status.UNAVAILABLE:
    case status.CANCELLED:
    case status.UNAUTHENTICATED:
      return 'UNAVAILABLE';
    case status.DEADLINE_EXCEEDED:
      return 'TIMEOUT';
    case status.RESOURCE_EXHAUSTED:
      return 'TOO_MANY_REQUESTS';
    case status.INVALID_ARGUMENT:
    case status.UNIMPLEMENTED:
      return 'BAD_REQUEST';
    default:
      return 'IO_ERROR';
  }
}
