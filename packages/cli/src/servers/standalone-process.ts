import { resolve } from 'node:path';
import { brokerConfigSchema } from '@daybook/broker';
import { Lifecycle } from '@daybook/runtime';
import { chosenPort, reachable } from '../common/free-port.ts';
import { announceReady, askToEnd, beginServing, untilAskedToEnd } from '../common/life.ts';
import { nodeParts } from '../members/node-parts.ts';
import { loadSettings, type SettingOptions, settingsOf } from '../members/settings.ts';
import { standaloneConfigSchema } from '../members/standalone-config.ts';
import { openStandaloneStorage } from '../members/standalone-storage.ts';
import { refuseStrangers } from '../members/strangers.ts';
import { startBrokerNode } from './broker-node.ts';
import { awaitCurrentMetadata } from './current-metadata.ts';
import { surviveStrayRefusals } from './stray-refusals.ts';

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
  surviveStrayRefusals(parts.logger);
  const { logger } = parts;
  const folder = resolve(config.dataDirectory);
  const lifecycle = new Lifecycle();
  try {
    const port = await chosenPort(config.host, config.port);
    const storage = await openStandaloneStorage(lifecycle, { parts, config, folder });
    const room = { waitFor: async (obstacle: Error) => logger.debug({}, obstacle.message) };
    await awaitCurrentMetadata(storage.store, { parts, room, reconciles: { connect: storage.connect } });
    const node = await startBrokerNode({
      parts,
      config: brokerConfigSchema.parse(settingsOf(brokerConfigSchema, config)),
      ...storage,
      hasOneBookie: true,
      shutDown: askToEnd,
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
