import { brokerConfigSchema } from '@daybook/broker';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import { createBookieRegistry } from '@daybook/metadata';
import { RollbackGuard } from '@daybook/metadata/internal';
import type { DeepReadonly, Lifecycle } from '@daybook/runtime';
import type { z } from 'zod';
import { advertised, chosenPort, reachable } from '../common/free-port.ts';
import { announceReady, askToEnd, beginServing, closeWhenSilent, untilAskedToEnd } from '../common/life.ts';
import { brokerProcessConfigSchema } from '../members/broker-config.ts';
import { type NodeParts, nodeParts, withNewMetrics } from '../members/node-parts.ts';
import { loadSettings, type SettingOptions, settingsOf } from '../members/settings.ts';
import { refuseStrangers, requireClusterCredentials } from '../members/strangers.ts';
import { startBrokerNode } from './broker-node.ts';
import { awaitCurrentMetadata, type Service, serveAcrossRollbacks } from './current-metadata.ts';
import { fittingMessageSize, openBrokerMetadata } from './external-bookkeeper.ts';
import { podZone } from './pod-zone.ts';
import { surviveStrayRefusals } from './stray-refusals.ts';
import { WaitingRoom } from './waiting-room.ts';

export interface BrokerOptions extends SettingOptions {
  metadata?: string;
  host?: string;
  port?: number;
  advertisedAddress?: string;
  allowAnonymous?: boolean;
  logFormat?: string;
  logLevel?: string;
}

/** Runs until the process is asked to end. */
export async function runBroker(options: BrokerOptions): Promise<void> {
  const { metadata, host, port: askedPort, advertisedAddress, allowAnonymous } = options;
  const config = loadSettings(brokerProcessConfigSchema, options, { metadata, host, port: askedPort, advertisedAddress, allowAnonymous });
  // Reads from remote bookies allocate buffers, which would fill most of the default headroom between two young collections.
  beginServing({ heapHeadroomBytes: 128 * 1024 * 1024 });
  const parts = nodeParts(config);
  surviveStrayRefusals(parts.logger);
  await serveAcrossRollbacks(parts, (lifecycle) => start(config, withNewMetrics(parts), lifecycle), {
    startTimeoutMs: config.metadataStartTimeoutMs,
  });
}

async function start(config: DeepReadonly<z.output<typeof brokerProcessConfigSchema>>, parts: NodeParts, lifecycle: Lifecycle): Promise<Service> {
  const { clock, logger } = parts;
  const port = await chosenPort(config.host, config.port);
  const brokerId = advertised(config, port);
  refuseStrangers(config);
  requireClusterCredentials(config, 'broker');
  const room = new WaitingRoom({ ...parts, host: config.host, port });
  lifecycle.onClose('waiting room', () => room.close());
  const found = podZone({ environment: process.env, clock, logger });
  const unguarded = await openBrokerMetadata(room, config, parts.random);
  await lifecycle.start({ name: 'metadata', close: () => unguarded.close() });
  await room.outlastOldMembers(unguarded, { isBroker: true });
  await awaitCurrentMetadata(unguarded, { parts, room, needsCluster: true, reconciles: {} });
  const store = new RollbackGuard(unguarded, clock);
  const registry = await createBookieRegistry(store, { clock, logger });
  await lifecycle.start({ name: 'bookie registry', close: () => registry.close() });
  const zone = (await found)?.zone;
  await room.close();
  const maxMessageSize = fittingMessageSize(config, registry, logger);
  const node = await startBrokerNode({
    parts,
    config: brokerConfigSchema.parse(settingsOf(brokerConfigSchema, { ...config, maxMessageSize })),
    store,
    registry,
    connect: (bookie) => connectGrpcBookie(bookie, parts),
    host: config.host,
    port,
    brokerId,
    metadataStoreUrl: config.metadata,
    shutDown: askToEnd,
    zone,
  });
  await lifecycle.start({ name: 'broker', close: () => node.close() });
  const address = reachable(config.host, port);
  lifecycle.onClose('patience with the metadata', () => closeWhenSilent(store, parts));
  announceReady(`Daybook broker ${brokerId} is ready: http://${address} (WebSocket and REST)${['', ...node.serviceUrls].join(', ')}`, {
    address,
    serviceUrls: node.serviceUrls,
  });
  const onEnd = async (): Promise<void> => {
    if ((await untilAskedToEnd()) !== 'SIGTERM' || config.endDelayMs === 0) return;
    void node.announceEnd();
    logger.info({ endDelayMs: config.endDelayMs }, 'shutting down after the delay; readiness now fails');
    await clock.sleep(config.endDelayMs);
  };
  return { store, onEnd };
}
