import { brokerConfigSchema } from '@daybook/broker';
import { z } from 'zod';
import { metadataSettings } from './broker-config.ts';
import { processSettings } from './node-parts.ts';
import { scalingSettings } from './scaling-config.ts';

/** Settings of repair, of `daybook autorecovery` and of a bookie that does the same work beside its own. */
export const autoRecoverySettings = {
  lostBookieRecoveryDelay: z
    .int()
    .min(0)
    .default(3)
    .describe(
      'Seconds to wait before re-replicating the ledgers of a single lost bookie; the default covers a restart. Stored in the metadata, where it can be changed at run time. A process overwrites it when its own setting has changed.',
    ),
  auditorPeriodicBookieCheckInterval: z
    .int()
    .min(0)
    .default(86_400)
    .describe('Seconds between audits of the bookies that ledgers reference; 0 disables them. Lost bookies are detected immediately regardless.'),
  auditorReplicasCheckInterval: z
    .int()
    .min(0)
    .default(3_600)
    .describe('Seconds between checks that bookies hold the expected replicas; 0 disables them.'),
  auditorPeriodicCheckInterval: z
    .int()
    .min(0)
    .default(604_800)
    .describe('Seconds between checks that read entries of every ledger; 0 disables them.'),
  auditorLedgerVerificationPercentage: z
    .int()
    .min(0)
    .max(100)
    .default(0)
    .describe('Percentage of entries that the periodic check reads from each bookie, in addition to the first and last of each fragment.'),
  auditorPeriodicPlacementPolicyCheckInterval: z
    .int()
    .min(0)
    .default(3_600)
    .describe('Seconds between checks that ledgers span enough racks and zones, which also run when bookies join or return; 0 disables them.'),
  repairedPlacementPolicyNotAdheringBookieEnable: z
    .boolean()
    .default(true)
    .describe('Move replicas of closed ledgers that violate the placement policy to other racks.'),
  minNumRacksPerWriteQuorum: z.int().min(0).max(64).default(2).describe('Minimum number of racks per write quorum, if that many are available.'),
  enforceMinNumRacksPerWriteQuorum: z.boolean().default(false).describe('Leave a replica missing instead of violating `minNumRacksPerWriteQuorum`.'),
  minRegionsForDurability: z.int().min(0).max(64).default(0).describe('Minimum number of regions per write quorum; 0 disables the rule.'),
  openLedgerRereplicationGracePeriod: z
    .int()
    .min(0)
    .default(30_000)
    .describe('Milliseconds that the writer of an open ledger has to replace a lost bookie itself, before the ledger is fenced and closed.'),
  lockReleaseOfFailedLedgerGracePeriod: z
    .int()
    .min(1_000)
    .default(300_000)
    .describe('Maximum backoff in milliseconds before a failed ledger repair is retried. The backoff starts at 1/32 of this.'),
  rwRereplicateBackoffMs: z.int().min(100).default(5_000).describe('Minimum backoff in milliseconds before a failed ledger repair is retried.'),
  replicationRateByBytes: z
    .int()
    .min(-1)
    .default(-1)
    .describe('Re-replication rate limit per process, in bytes per second; -1 or 0 means unlimited.'),
  replicationRateByEntries: z
    .int()
    .min(-1)
    .default(-1)
    .describe('Re-replication rate limit per process, in entries per second; -1 or 0 means unlimited.'),
  concurrentLedgerRepairs: z
    .int()
    .min(1)
    .max(64)
    .default(4)
    .describe('Number of ledgers that one process repairs concurrently. Sixteen ledgers of up to 256 KiB count as one.'),
};

const httpServerTlsEnable = z
  .boolean()
  .default(false)
  .describe('Serve `httpPort` over TLS with the certificate in `bookkeeperTLSCertificateFilePath`. No client certificate is required.');

/** Who may reach a bookie or an autorecovery process. */
export const accessSettings = {
  httpServerTlsEnable,
  allowAnonymous: z
    .boolean()
    .default(false)
    .describe("Allow listening on a non-loopback address without the cluster's credentials. Otherwise the process refuses to start."),
  authenticateMetricsEndpoint: z
    .boolean()
    .default(true)
    .describe("If the process has `metricsToken` or the cluster's credentials, require one of them for `/metrics`."),
  metricsToken: brokerConfigSchema.shape.metricsToken,
};

const autoRecoverySchema = z.strictObject(autoRecoverySettings);
export type AutoRecoverySettings = Readonly<z.output<typeof autoRecoverySchema>>;

/** Settings of `daybook autorecovery`. */
export const autoRecoveryProcessConfigSchema = z.strictObject({
  ...metadataSettings,
  host: z.string().min(1).default('127.0.0.1').describe('Address to listen on. The default accepts local connections only.'),
  httpPort: z.int().min(0).max(65_535).default(8001).describe('Port for metrics, health and status; 0 picks a free port.'),
  ...accessSettings,
  name: z.string().min(1).optional().describe('Unique name of this process in locks and leader elections.'),
  ...processSettings,
  ...autoRecoverySettings,
  ...scalingSettings,
});
