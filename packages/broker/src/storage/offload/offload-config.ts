import { z } from 'zod';

const orNever = (value: number) => z.int().min(-1).default(value);

export const offloadSettings = {
  managedLedgerOffloadDriver: z
    .enum(['S3', 'aws-s3', 'filesystem'])
    .optional()
    .describe('Enables tiered storage in an S3 bucket or a folder. Without a driver, offload policies have no effect.'),
  s3ManagedLedgerOffloadBucket: z
    .string()
    .regex(/^[\w.-]+$/, 'must be a bucket name, without s3:// or a path')
    .optional()
    .describe('Existing bucket for offloaded ledgers. Credentials come from the standard AWS sources.'),
  s3ManagedLedgerOffloadRegion: z.string().optional().describe("The bucket's region. Default: from the AWS environment."),
  s3ManagedLedgerOffloadServiceEndpoint: z.string().optional().describe('URL of an S3-compatible service. Default: Amazon S3.'),
  fileSystemURI: z.string().optional().describe('Folder of the `filesystem` offload driver, as a path or `file:` URL. All brokers must share it.'),
  managedLedgerOffloadAutoTriggerSizeThresholdBytes: orNever(-1).describe(
    'Size of a topic beyond which its oldest ledgers are offloaded; -1: never.',
  ),
  managedLedgerOffloadThresholdInSeconds: orNever(-1).describe('Time from closing a ledger until it is offloaded; -1: never.'),
  managedLedgerOffloadDeletionLagMs: orNever(14_400_000).describe('Time from offloading a ledger until its bookie copy is deleted; -1: never.'),
  managedLedgerOffloadMaxBytesPerSecond: z
    .int()
    .min(0)
    .default(8 * 1024 * 1024)
    .describe('Offload rate limit of this broker; 0: no limit.'),
};
