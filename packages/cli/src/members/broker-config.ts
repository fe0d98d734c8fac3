import { brokerConfigSchema } from '@daybook/broker';
import { z } from 'zod';
import { advertisedAddress } from '../common/free-port.ts';
import { processSettings } from './node-parts.ts';

export const metadataSettings = {
  metadata: z
    .string()
    .refine((url) => /^zk:\/\/[^/]+(\/.*)?$/.test(url), 'expected zk://HOST:PORT[,HOST:PORT...]/PATH')
    .describe('Metadata store URL, `zk://HOST:PORT[,HOST:PORT...]/PATH`. The path is created if it is missing.'),
  clusterSecret: z
    .string()
    .refine((text) => text.startsWith('file:') || text.length >= 16, 'expected 16 characters or more, or file:PATH')
    .meta({ secret: true })
    .optional()
    .describe(
      'Shared secret that authenticates cluster members to bookies: at least 16 characters, or `file:PATH`. In a running cluster, set it on brokers and autorecovery first.',
    ),
  metadataCredentials: z
    .string()
    .refine((text) => /^file:|^[^:]+:./.test(text), 'expected USER:PASSWORD, or file:PATH')
    .meta({ secret: true })
    .optional()
    .describe('ZooKeeper digest credentials, `USER:PASSWORD` or `file:PATH`, identical on all members. Restricts metadata access to this cluster.'),
  bookkeeperTLSCertificateFilePath: z
    .string()
    .min(1)
    .optional()
    .describe(
      'PEM certificate chain for mutual TLS between bookies and their clients. A bookie with a certificate accepts TLS only. Reloaded when the file changes.',
    ),
  bookkeeperTLSKeyFilePath: z.string().min(1).optional().describe('PEM private key of the certificate above.'),
  bookkeeperTLSTrustCertsFilePath: z.string().min(1).optional().describe('PEM CA certificates that verify cluster members.'),
  metadataTlsTrustCertsFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('PEM CA certificates that verify ZooKeeper. Enables TLS, so use the `secureClientPort` in `metadata`. Reloaded when the file changes.'),
  metadataTlsCertificateFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('PEM client certificate for ZooKeeper, if it requires one (`ssl.clientAuth`).'),
  metadataTlsKeyFilePath: z.string().min(1).optional().describe('PEM private key of the certificate above.'),
  metadataSessionTimeoutMs: z
    .int()
    .min(1_000)
    .max(120_000)
    .default(10_000)
    .describe('Metadata session timeout in milliseconds, after which the cluster considers this process dead.'),
  metadataStartTimeoutMs: z
    .int()
    .min(0)
    .default(600_000)
    .describe('Milliseconds to wait for the metadata store at start-up, while serving `/healthz`; 0 tries once.'),
};

/** Settings of `daybook broker`. */
export const brokerProcessConfigSchema = z.strictObject({
  ...metadataSettings,
  bookkeeperMetadataServiceUri: z
    .string()
    .refine(
      (uri) => /^(zk(\+(hierarchical|null))?:\/\/[^/]+(\/.+)?\/ledgers\/?|metadata-store:zk:.+)$/.test(uri),
      'expected zk+hierarchical://HOST:PORT[;HOST:PORT...][/PATH]/ledgers',
    )
    .optional()
    .describe(
      'The `metadataServiceUri` of an existing BookKeeper cluster, such as `zk+hierarchical://HOST:PORT/ledgers`. Defaults to `/ledgers` under `metadata`.',
    ),
  nettyMaxFrameSizeBytes: z
    .int()
    .min(5 * 1024 * 1024)
    .optional()
    .describe(
      'The setting of that name on Apache bookies. `maxMessageSize` is kept 65 KiB below it. Defaults to 5 MiB if an Apache bookie is registered at start-up.',
    ),
  host: z.string().min(1).default('127.0.0.1').describe('Address to listen on. The default accepts local connections only.'),
  port: z.int().min(0).max(65_535).default(8080).describe('Port for WebSocket and REST; 0 picks a free port.'),
  advertisedAddress: advertisedAddress.describe('`host:port` that clients and other brokers connect to. Defaults to `host` and `port`.'),
  endDelayMs: z
    .int()
    .min(0)
    .max(60_000)
    .default(0)
    .describe(
      'Graceful shutdown delay in milliseconds. After SIGTERM, `/readyz` fails but connections are accepted this long, so that load balancers can react.',
    ),
  ...processSettings,
  ...brokerConfigSchema.shape,
});
