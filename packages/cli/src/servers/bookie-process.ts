import { once } from 'node:events';
import { resolve } from 'node:path';
import { type Bookie, type BookieHttp, bookieConfigSchema, bookieMetadata, openBookie, startBookieHttp } from '@daybook/bookie';
import { type BookieServer, startBookieServer } from '@daybook/bookie/grpc';
import type { ConnectBookie } from '@daybook/ledger';
import { RepairRequests } from '@daybook/ledger/repair';
import { Departures, type MetadataStore } from '@daybook/metadata';
import { keepZoneRecorded, watchLedgerMoves } from '@daybook/metadata/internal';
import { ledgerId } from '@daybook/proto';
import type { DeepReadonly, Lifecycle, Logger } from '@daybook/runtime';
import type { z } from 'zod';
import { advertised, chosenPort, withPort } from '../common/free-port.ts';
import { announceReady, beginServing, closeWhenSilent } from '../common/life.ts';
import { bookieProcessConfigSchema } from '../members/bookie-process-config.ts';
import { memberAccess } from '../members/member-access.ts';
import { exitAtOnce, type NodeParts, nodeParts, withNewMetrics } from '../members/node-parts.ts';
import { podIpBehind } from '../members/pod-network.ts';
import { loadSettings, type SettingOptions, settingsOf, withoutSecrets } from '../members/settings.ts';
import { requireClusterCredentials } from '../members/strangers.ts';
import { bookieAdmin } from '../tools/shell/bookie-admin.ts';
import { leaveIfUnwanted } from './bookie-leaving.ts';
import { kubernetesPlace } from './bookie-place.ts';
import { openRepairMetadata, type Service, serveAcrossRollbacks } from './current-metadata.ts';
import { type PodZone, podZone } from './pod-zone.ts';
import { WaitingRoom } from './waiting-room.ts';

export interface BookieOptions extends SettingOptions {
  metadata?: string;
  data?: string;
  host?: string;
  port?: number;
  httpPort?: number;
  bookieId?: string;
  advertisedAddress?: string;
  allowAnonymous?: boolean;
  logFormat?: string;
  logLevel?: string;
}

/** Runs until the process is asked to end; exits when its disks or its identity can be trusted no more. */
export async function runBookie(options: BookieOptions): Promise<void> {
  const { metadata, data: dataDirectory, host, port, httpPort, bookieId, advertisedAddress, allowAnonymous } = options;
  const flags = { metadata, dataDirectory, host, port, httpPort, bookieId, advertisedAddress, allowAnonymous };
  const config = loadSettings(bookieProcessConfigSchema, options, flags);
  beginServing();
  const parts = nodeParts(config);
  await serveAcrossRollbacks(parts, (lifecycle) => start(config, withNewMetrics(parts), lifecycle), {
    startTimeoutMs: config.metadataStartTimeoutMs,
  });
}

type Config = DeepReadonly<z.output<typeof bookieProcessConfigSchema>>;

async function start(config: Config, parts: NodeParts, lifecycle: Lifecycle): Promise<Service> {
  const { host } = config;
  const { clock, random, logger, metrics, httpCertificates } = parts;
  const onFatal = exitAtOnce(logger);
  const port = await chosenPort(host, config.port);
  const httpPort = await chosenPort(host, config.httpPort);
  const address = advertised(config, port);
  requireClusterCredentials(config, 'bookie');
  const refusalOf = memberAccess(config);
  const room = new WaitingRoom({ ...parts, host, port: httpPort });
  lifecycle.onClose('waiting room', () => room.close());
  const zone = podZone({ environment: process.env, clock, logger });
  const store = await room.awaitMetadata(config);
  lifecycle.onClose('metadata', () => store.close());
  // Closed after the bookie: it leaves the cluster first, and what is under way is still answered.
  const servers: { grpc?: BookieServer; http?: BookieHttp } = {};
  lifecycle.onClose('servers', async () => {
    await servers.grpc?.close();
    await servers.http?.close();
  });
  await room.outlastOldMembers(store, { isBroker: false });
  const metadata = bookieMetadata(store, { clock, random, logger, onFailure: onFatal });
  const own = folders(config);
  let opened: Bookie | undefined;
  const repair = new RepairRequests({ ...parts, store });
  // Damage may be found before the bookie is open, and knows its name.
  const onBadEntry = (entry: { ledgerId: number }) => repair.add(ledgerId(entry.ledgerId), { bookieId: opened?.identity.bookieId, isDamaged: true });
  const bookie = await openBookie({ ...parts, ...own, metadata, onFatal, onBadEntry });
  opened = bookie;
  lifecycle.onClose('bookie', () => bookie.close());
  let isRegistered = false;
  const isReady = (): boolean => isWorking(bookie) && isRegistered && store.session !== 'lost';
  const { journalDirectories, ledgerDirectories } = own.config;
  const shown = withoutSecrets(bookieProcessConfigSchema, config);
  const admin = bookieAdmin({ parts, bookie, store, config: shown, journalDirectories, ledgerDirectories, isReady });
  lifecycle.onClose('administration', () => admin.close());
  servers.grpc = await startBookieServer({
    ...parts,
    service: bookie.service,
    identity: bookie.identity,
    isReadOnly: () => bookie.isReadOnly,
    host,
    port,
  });
  await room.close();
  servers.http = await startBookieHttp({
    host,
    port: httpPort,
    certificates: httpCertificates,
    metrics,
    logger,
    isHealthy: () => isWorking(bookie),
    isReady,
    rolloutObstacle: admin.rolloutObstacle,
    routes: admin.routes,
    refusalOf,
  });
  const httpAddress = withPort(address, httpPort);
  await joinPlacement(bookie, { store, lifecycle, logger, found: await zone });
  await bookie.register({ address, ip: podIpBehind(address, process.env), httpAddress, isEncrypted: parts.certificates !== undefined });
  isRegistered = true;
  if (config.autoRecoveryDaemonEnabled) startRepair(config, { parts, room, bookie }, lifecycle);
  const scheme = httpCertificates === undefined ? 'http' : 'https';
  announceReady(`Daybook bookie ${bookie.identity.bookieId} is ready: gRPC on ${address}, ${scheme}://${httpAddress}/metrics`, { address });
  lifecycle.onClose('patience with the metadata', () => closeWhenSilent(store, parts));
  return { onEnd: leaving(parts, store, bookie) };
}

/** An unknown zone leaves the recorded one as it is. */
async function joinPlacement(
  bookie: Bookie,
  { store, lifecycle, logger, found }: { store: MetadataStore; lifecycle: Lifecycle; logger: Logger; found: PodZone | undefined },
): Promise<void> {
  const moves = watchLedgerMoves(store, () => bookie.garbageCollector.expectMoves());
  lifecycle.onClose('watch on moving ledgers', () => moves.stop());
  if (found === undefined) return;
  const onFailure = (error: unknown): void => logger.warn({ error }, 'cannot check the recorded zone');
  const watch = await keepZoneRecorded(store, { bookieId: bookie.identity.bookieId, zone: found.zone, onFailure });
  lifecycle.onClose('watch on the zone', () => watch.stop());
}

/** Asks once at the start as well: rights that are missing are better known then than when copies are at stake. */
function leaving({ clock, logger, metrics }: NodeParts, store: MetadataStore, bookie: Bookie): () => Promise<void> {
  const place = kubernetesPlace({ environment: process.env, clock });
  if (place === undefined) return () => Promise.resolve();
  const isKnown = metrics.gauge({ name: 'daybook_bookie_scale_known', help: '1 if this bookie can detect a scale-down' }).with({});
  const ask = async () => {
    const answer = await place.ask();
    isKnown.set(answer.is === 'unknown' ? 0 : 1);
    return answer;
  };
  void ask().then((answer) => {
    if (answer.is === 'unknown')
      logger.warn({ why: answer.why }, 'cannot detect a scale-down: this bookie would shut down without moving its replicas');
  });
  return () => leaveIfUnwanted({ place: { ask }, departures: new Departures(store, clock), bookieId: bookie.identity.bookieId, clock, logger });
}

/** Has its own metadata session, because a rollback stops autorecovery but not the bookie. Reaches this bookie without the network. */
function startRepair(config: Config, { parts, room, bookie }: { parts: NodeParts; room: WaitingRoom; bookie: Bookie }, lifecycle: Lifecycle): void {
  const { bookieId, incarnation } = bookie.identity;
  const itself = { service: bookie.service, close: () => undefined };
  const start = async (repair: Lifecycle): Promise<Service> => {
    const { startAutoRecoveryNode } = await import('./autorecovery-node.ts');
    const { connectGrpcBookie } = await import('@daybook/ledger/grpc');
    const connect: ConnectBookie = (other) =>
      other.bookieId === bookieId && other.incarnation === incarnation ? itself : connectGrpcBookie(other, parts);
    const store = await openRepairMetadata(repair, { parts, room, config });
    const node = await startAutoRecoveryNode({ parts, config, store, connect, name: bookieId });
    repair.onClose('autorecovery', () => node.close());
    repair.onClose('patience with the metadata', () => closeWhenSilent(store, parts));
    return { store };
  };
  const stop = new AbortController();
  const running = serveAcrossRollbacks(parts, start, { ended: once(stop.signal, 'abort') }).catch(exitAtOnce(parts.logger));
  lifecycle.onClose('autorecovery', () => {
    stop.abort();
    return running;
  });
}

function isWorking(bookie: Bookie): boolean {
  return bookie.state === 'running';
}

function folders(config: Config) {
  const dataDirectory = resolve(config.dataDirectory);
  return {
    dataDirectory,
    config: bookieConfigSchema.parse({
      ...settingsOf(bookieConfigSchema, config),
      journalDirectories: config.journalDirectories ?? [`${dataDirectory}/journal`],
      ledgerDirectories: config.ledgerDirectories ?? [`${dataDirectory}/ledgers`],
    }),
  };
}
