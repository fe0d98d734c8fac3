import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClientError, topicPath } from '@daybook/client';
import { cliErrors } from '../../common/errors.ts';
import { errorText, exitCodeOf } from '../../common/exit.ts';
import { type ConnectionOptions, clientOf } from '../../connection/connection.ts';
import { onEitherKind } from '../../connection/partitions.ts';
import type { ClusterMember } from '../../local-cluster/cluster-folder.ts';
import { printWarning } from '../../terminal/output.ts';
import { interrupt } from './phases.ts';

/** Options that every bench takes. */
export interface LoadOptions {
  size: number;
  seconds: number;
  warmUp: number;
  json?: boolean;
}

export interface BrokerLoadOptions extends LoadOptions, ConnectionOptions {
  pids?: number[];
  cluster?: string;
}

export interface ProduceBenchOptions extends BrokerLoadOptions {
  outstanding: number;
  sockets: number;
  batch: number;
}

export interface ConsumeBenchOptions extends BrokerLoadOptions {
  messages: number;
  queue: number;
  type: string;
  consumers: number;
  keys: number;
}

export interface EndToEndBenchOptions extends BrokerLoadOptions {
  rate: number;
}

export interface LedgerBenchOptions extends LoadOptions {
  metadata?: string;
  outstanding: number;
  bookies: number;
  ensemble: number;
  writeQuorum: number;
  ackQuorum: number;
  pids?: number[];
  set: Record<string, string>;
}

/** The servers whose CPU is counted: those named, and all members of a local cluster. */
export function serverPids(options: { pids?: number[]; cluster?: string }): number[] {
  const pids = [...(options.pids ?? [])];
  if (options.cluster !== undefined) pids.push(...membersOf(options.cluster).map(({ pid }) => pid));
  return pids;
}

function membersOf(folder: string): ClusterMember[] {
  const file = join(folder, 'cluster.json');
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as ClusterMember[];
  } catch (error) {
    throw cliErrors.USAGE(`--cluster ${folder}: cannot read ${file}. Is 'daybook cluster --data ${folder}' running?`, { cause: error });
  }
}

/** Runs `measure` on the named topic, or on a new one that is deleted afterwards. */
export async function onTopic(named: string | undefined, connection: ConnectionOptions, measure: (topic: string) => Promise<void>): Promise<void> {
  const topic = named ?? `bench-${Date.now().toString(36)}-${process.pid}`;
  // The load must stop before the clean-up: a socket that is still connecting would create the topic again.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, interrupt);
  try {
    await measure(topic);
  } catch (error) {
    process.stderr.write(`${errorText(error)}\n`);
    process.exitCode = exitCodeOf(error);
  }
  if (named === undefined) await remove(connection, topic);
  // The sockets and timers of an aborted load are still open.
  if (process.exitCode) process.exit();
}

async function remove(connection: ConnectionOptions, topic: string): Promise<void> {
  const { admin } = clientOf(connection);
  const at = (below: string) => () => admin.delete(`${topicPath(topic)}${below}?force=true`);
  await onEitherKind(admin, topic, at(''), at('/partitions')).catch((error: Error) => {
    if (!(error instanceof ClientError && error.status === 404)) printWarning(`the topic ${topic} could not be deleted: ${error.message}`);
  });
}

export const subscription = 'bench';

/** The subscription starts at the end and is deleted afterwards, so that a named topic keeps no backlog for it. */
export async function withSubscription(topic: string, connection: ConnectionOptions, measure: () => Promise<void>): Promise<void> {
  const { admin } = clientOf(connection);
  const path = `/admin/v2/${topicPath(topic)}/subscription/${subscription}`;
  await admin.call('PUT', path, 'latest');
  try {
    await measure();
  } finally {
    await admin
      .call('DELETE', `${path}?force=true`)
      .catch((error: Error) => printWarning(`the subscription ${subscription} could not be deleted: ${error.message}`));
  }
}
