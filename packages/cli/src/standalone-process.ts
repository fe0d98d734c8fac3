import { resolve } from 'node:path';
import { type Bookie, bookieConfigSchema, bookieMetadata, openBookie } from '@daybook/bookie';
import { brokerConfigSchema } from '@daybook/broker';
import { createBookieRegistry, openEmbeddedStore } from '@daybook/metadata';
import { Lifecycle } from '@daybook/runtime';
import { startBrokerNode } from './broker-node.js';
import { chosenPort, reachable } from './free-port.js';
import { withKeysRead } from './key-files.js';
import { announceReady, beginServing, untilAskedToEnd } from './life.js';
import { exitAtOnce, nodeParts } from './node-parts.js';
import { loadSettings, type SettingOptions, settingsOf } from './settings.js';
import { standaloneConfigSchema } from './standalone-config.js';
import { refuseStrangers } from './strangers.js';

export interface StandaloneRequest extends SettingOptions {
  host?: string;
  port?: number;
  data?: string;
  allowAnonymous?: boolean;
  logFormat?: string;
  logLevel?: string;
}

/** Runs until the process is asked to end. */
export async function runStandalone(request: StandaloneRequest): Promise<void> {
  const config = loadSettings(standaloneConfigSchema, request, {
    host: request.host,
    port: request.port,
    dataDirectory: request.data,
    allowAnonymous: request.allowAnonymous,
  });
  refuseStrangers(config);
  beginServing();
  const parts = nodeParts(config);
  const { clock, random, disk, logger, metrics } = parts;
  const onFatal = exitAtOnce(logger);
  const folder = resolve(config.dataDirectory);
  const lifecycle = new Lifecycle();
  let bookie: Bookie | undefined;
  try {
    const port = await chosenPort(config.host, config.port);
    const store = await openEmbeddedStore({
      disk,
      directory: `${folder}/metadata`,
      // Most likely the same disk: deleting what was consumed takes a few bytes there, too.
      onFull: async () => bookie?.makeRoom(),
      onFailure: onFatal,
    });
    await lifecycle.start({ name: 'metadata', close: () => store.close() });
    bookie = await openBookie({
      config: bookieConfigSchema.parse({
        ...settingsOf(bookieConfigSchema, config),
        journalDirectories: [`${folder}/journal`],
        ledgerDirectories: [`${folder}/ledgers`],
      }),
      clock,
      random,
      disk,
      logger,
      metrics,
      metadata: bookieMetadata(store, { clock, random, logger, onFailure: onFatal }),
      dataDirectory: folder,
      onFatal,
    });
    const { service } = bookie;
    lifecycle.onClose('bookie', () => bookie?.close());
    await bookie.register({ address: '', httpAddress: '' });
    const registry = await createBookieRegistry(store, { clock, logger });
    await lifecycle.start({ name: 'bookie registry', close: () => registry.close() });
    const node = await startBrokerNode({
      parts,
      config: withKeysRead(brokerConfigSchema.parse(settingsOf(brokerConfigSchema, config))),
      store,
      registry,
      hasOneBookie: true,
      connect: () => ({ service, close: () => {} }),
      host: config.host,
      port,
      brokerId: reachable(config.host, port),
    });
    await lifecycle.start({ name: 'broker', close: () => node.close() });
    const address = reachable(config.host, port);
    announceReady(
      `Daybook is ready: http://${address} (WebSocket, REST, and /console for browsers)${['', ...node.serviceUrls].join(', ')}, data in ${folder}`,
      {
        address,
      },
    );
    await untilAskedToEnd();
    logger.info({}, 'shutting down');
  } finally {
    await lifecycle.close();
  }
}
