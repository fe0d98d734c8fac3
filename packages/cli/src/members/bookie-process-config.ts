import { bookieConfigSchema } from '@daybook/bookie';
import { z } from 'zod';
import { advertisedAddress } from '../common/free-port.ts';
import { accessSettings, autoRecoverySettings } from './autorecovery-config.ts';
import { metadataSettings } from './broker-config.ts';
import { processSettings } from './node-parts.ts';

const { journalDirectories, ledgerDirectories, ...bookieSettings } = bookieConfigSchema.shape;

/** Settings of `daybook bookie`. */
export const bookieProcessConfigSchema = z.strictObject({
  ...metadataSettings,
  host: z.string().min(1).default('127.0.0.1').describe('Address to listen on. The default accepts local connections only.'),
  port: z.int().min(0).max(65_535).default(3181).describe('gRPC port for brokers; 0 picks a free port.'),
  httpPort: z.int().min(0).max(65_535).default(8000).describe('Port for metrics and health; 0 picks a free port.'),
  ...accessSettings,
  advertisedAddress: advertisedAddress.describe('`host:port` that brokers connect to. Defaults to `host` and `port`.'),
  dataDirectory: z
    .string()
    .min(1)
    .default('./bookie')
    .describe('Directory for the journal and ledgers, unless `journalDirectories` and `ledgerDirectories` are set.'),
  journalDirectories: journalDirectories.optional(),
  ledgerDirectories: ledgerDirectories.optional(),
  autoRecoveryDaemonEnabled: z
    .boolean()
    .default(false)
    .describe('Run autorecovery inside this bookie. The autorecovery settings apply only if this is enabled.'),
  ...processSettings,
  ...bookieSettings,
  journalAdaptiveGroupWrites: z.boolean().default(true).describe('Has no effect on a bookie. Set it on the brokers.'),
  ...autoRecoverySettings,
});
