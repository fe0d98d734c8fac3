import { hostname } from 'node:os';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import type { DeepReadonly, Lifecycle } from '@daybook/runtime';
import type { z } from 'zod';
import { chosenPort, reachable } from '../common/free-port.ts';
import { announceReady, beginServing, closeWhenSilent } from '../common/life.ts';
import { autoRecoveryProcessConfigSchema } from '../members/autorecovery-config.ts';
import { memberAccess } from '../members/member-access.ts';
import { type NodeParts, nodeParts, withNewMetrics } from '../members/node-parts.ts';
import { loadSettings, type SettingOptions } from '../members/settings.ts';
import { requireClusterCredentials } from '../members/strangers.ts';
import { startAutoscaler } from '../tools/autoscaler/autoscaler.ts';
import { autoscalerOptions } from '../tools/autoscaler/autoscaler-options.ts';
import { startAutoRecoveryHttp } from './autorecovery-http.ts';
import { startAutoRecoveryNode } from './autorecovery-node.ts';
import { openRepairMetadata, type Service, serveAcrossRollbacks } from './current-metadata.ts';
import { WaitingRoom } from './waiting-room.ts';

export interface AutoRecoveryCommandOptions extends SettingOptions {
  metadata?: string;
  host?: string;
  httpPort?: number;
  name?: string;
  allowAnonymous?: boolean;
  logFormat?: string;
  logLevel?: string;
}

/** Runs until the process is asked to end. */
export async function runAutoRecovery(options: AutoRecoveryCommandOptions): Promise<void> {
  const { metadata, host, httpPort: askedPort, name: askedName, allowAnonymous } = options;
  const config = loadSettings(autoRecoveryProcessConfigSchema, options, { metadata, host, httpPort: askedPort, name: askedName, allowAnonymous });
  requireClusterCredentials(config, 'autorecovery');
  beginServing();
  const parts = nodeParts(config);
  await serveAcrossRollbacks(parts, (lifecycle) => start(config, withNewMetrics(parts), lifecycle), {
    startTimeoutMs: config.metadataStartTimeoutMs,
  });
}

async function start(
  config: DeepReadonly<z.output<typeof autoRecoveryProcessConfigSchema>>,
  parts: NodeParts,
  lifecycle: Lifecycle,
): Promise<Service> {
  const { logger, metrics, httpCertificates: certificates } = parts;
  const scaling = autoscalerOptions(config, { environment: process.env, clock: parts.clock });
  const port = await chosenPort(config.host, config.httpPort);
  const refusalOf = memberAccess(config);
  const room = new WaitingRoom({ ...parts, host: config.host, port });
  lifecycle.onClose('waiting room', () => room.close());
  const store = await openRepairMetadata(lifecycle, { parts, room, config });
  const name = config.name ?? `autorecovery-${hostname()}-${process.pid}`;
  const node = await startAutoRecoveryNode({ parts, config, store, name, connect: (bookie) => connectGrpcBookie(bookie, parts) });
  lifecycle.onClose('autorecovery', () => node.close());
  const autoscaler = startAutoscaler({ ...node, store, metrics }, scaling);
  lifecycle.onClose('autoscaler', () => autoscaler.close());
  await room.close();
  const http = await startAutoRecoveryHttp({ host: config.host, port, certificates, refusalOf, metrics, logger, store, recovery: node.recovery });
  lifecycle.onClose('http', () => http.close());
  const address = reachable(config.host, port);
  lifecycle.onClose('patience with the metadata', () => closeWhenSilent(store, parts));
  announceReady(`Daybook autorecovery ${name} is ready: ${certificates === undefined ? 'http' : 'https'}://${address}/status`, { address });
  return { store };
}
