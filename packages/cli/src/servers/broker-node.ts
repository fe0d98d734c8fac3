import { type BrokerConfig, type FrontEndOptions, openBroker, startFrontEnd } from '@daybook/broker';
import type { ConnectBookie } from '@daybook/ledger';
import type { BookieRegistry, MetadataStore } from '@daybook/metadata';
import { Lifecycle } from '@daybook/runtime';
import { usableMemoryBytes } from '@daybook/runtime/real';
import { chosenPort } from '../common/free-port.ts';
import { withKeysRead } from '../members/broker-keys.ts';
import { brokerCertificates, checkBrokerTls, tlsOptions } from '../members/broker-tls.ts';
import { connectLedgers } from '../members/connect-ledgers.ts';
import type { NodeParts } from '../members/node-parts.ts';
import { version } from '../package-files.ts';
import { placementOptions } from './broker-placement.ts';
import { reloadTokenKeys } from './reload-token-keys.ts';

export interface BrokerNodeOptions {
  parts: NodeParts;
  config: BrokerConfig;
  store: MetadataStore;
  registry: BookieRegistry;
  connect: ConnectBookie;
  host: string;
  port: number;
  /** `host:port` under which clients and other brokers reach it. */
  brokerId: string;
  /** Undefined: in this process. */
  metadataStoreUrl?: string;
  /** As standalone: policies that want more copies have no effect. */
  hasOneBookie?: boolean;
  /** The zone of the broker's Kubernetes node. */
  zone?: string | undefined;
  shutDown?: FrontEndOptions['shutDown'];
}

export interface BrokerNode {
  address: string;
  /** Where Pulsar clients connect. Empty if the binary protocol is disabled. */
  serviceUrls: readonly string[];
  announceEnd(): Promise<void>;
  close(): Promise<void>;
}

/** A broker with its ledger client and front end, from metadata and a way to reach bookies; part of standalone and of `daybook broker`. */
export async function startBrokerNode(options: BrokerNodeOptions): Promise<BrokerNode> {
  const { parts, store, registry } = options;
  const config = withKeysRead(options.config);
  const { clock, random, logger, metrics } = parts;
  const lifecycle = new Lifecycle();
  try {
    checkBrokerTls(config, parts);
    const tls = await tlsOptions(config, options.host, config.webServicePortTls);
    const brokerTls = config.brokerClientTlsEnabled ? brokerCertificates(config, { clock, logger, port: tls?.port }) : undefined;
    lifecycle.onClose('certificates', () => brokerTls?.certificates.close());
    const { ledgers } = await connectLedgers(lifecycle, {
      parts,
      store,
      registry,
      connect: options.connect,
      client: { ...placementOptions(config, options.zone), isPaced: config.journalAdaptiveGroupWrites },
    });
    const broker = await openBroker({
      config,
      brokerId: options.brokerId,
      ...(options.metadataStoreUrl !== undefined && { metadataStoreUrl: options.metadataStoreUrl }),
      version: version(),
      hasOneBookie: options.hasOneBookie ?? false,
      clock,
      random,
      store,
      ledgers,
      registry,
      logger,
      metrics,
      usableMemoryBytes: usableMemoryBytes(),
      brokerTls,
    });
    await lifecycle.start({ name: 'broker', close: () => broker.close() });
    lifecycle.onClose('token keys', reloadTokenKeys({ config: options.config, started: config, gate: broker.gate, clock, logger }));
    const frontEnd = await startFrontEnd({
      broker,
      clock,
      random,
      logger,
      metrics,
      host: options.host,
      port: options.port,
      limits: {
        messageBytesMax: config.maxMessageSize,
        connectionsMax: config.brokerMaxConnections,
        connectionsPerAddressMax: config.brokerMaxConnectionsPerIp,
      },
      allowedOrigins: config.allowedOrigins,
      allowedHosts: config.allowedHosts,
      consoleReadOnly: config.consoleReadOnly,
      binary: await binaryOptions(config, options.host),
      tls,
      shutDown: options.shutDown,
    });
    await lifecycle.start({ name: 'front end', close: () => frontEnd.close() });
    await lifecycle.start({ name: 'handover', close: () => broker.drain() });
    const serviceUrls = Object.values(frontEnd.binary.urls).filter((url) => url !== undefined);
    return { address: frontEnd.address, serviceUrls, announceEnd: () => broker.announceEnd(), close: () => lifecycle.close() };
  } catch (error) {
    await lifecycle.close();
    throw error;
  }
}

async function binaryOptions(config: BrokerConfig, host: string): Promise<FrontEndOptions['binary']> {
  const { brokerServicePort: port, advertisedListeners } = config;
  const tls = await tlsOptions(config, host, config.brokerServicePortTls);
  if (port === -1) return tls && { port: undefined, tls, advertisedListeners };
  // chosenPort throws a clear error if the port is in use.
  if (port !== undefined) await chosenPort(host, port);
  return { port: port ?? 6650, mayChangePort: port === undefined, tls, advertisedListeners };
}
