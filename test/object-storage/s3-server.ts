import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import type { S3Options } from '@daybook/broker/objects';
import { freePort } from '@daybook/runtime/testing';
import { ChildProgram, temporaryFolder, until } from '../cluster/processes.ts';

const version = '2025.01.20.14.49.07';
const prefix = fileURLToPath(new URL(`../../node_modules/.cache/minio-${version}`, import.meta.url));
const credentials = { accessKeyId: 'daybook-test', secretAccessKey: 'daybook-test-secret' };
const region = 'us-east-1';

export interface S3Server {
  readonly endpoint: string;
  /** To pause and resume. */
  readonly process: ChildProgram;
  /** Returns the options for `openObjectStore`. */
  createBucket(bucket: string): Promise<S3Options>;
  /** Also deletes the data. */
  stop(): Promise<void>;
}

/** Installs MinIO from conda-forge, once, and returns the program's path. */
function install(): string {
  const program = join(prefix, 'bin/minio');
  const words = ['create', '-q', '-y', '-p', prefix, '--override-channels', '-c', 'conda-forge', `minio-server=${version}`];
  if (!existsSync(program)) execFileSync('micromamba', words, { stdio: ['ignore', 'inherit', 'inherit'], timeout: 300_000 });
  return program;
}

/** Replaces the AWS environment of this process and its future children, so that the SDK contacts nothing else. */
function useOnly(endpoint: string): void {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
  Object.assign(process.env, {
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: region,
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: 'true',
  });
}

/** Starts MinIO on loopback. Processes started afterwards inherit its endpoint and credentials. */
export async function startS3Server(): Promise<S3Server> {
  const program = install();
  const folder = temporaryFolder();
  const address = `127.0.0.1:${await freePort()}`;
  const endpoint = `http://${address}`;
  useOnly(endpoint);
  const environment = [
    `MINIO_ROOT_USER=${credentials.accessKeyId}`,
    `MINIO_ROOT_PASSWORD=${credentials.secretAccessKey}`,
    'MINIO_UPDATE=off',
    'MINIO_BROWSER=off',
  ];
  const server = new ChildProgram('env', [
    ...environment,
    program,
    'server',
    '--quiet',
    '--address',
    address,
    '--certs-dir',
    join(folder.path, 'certs'),
    join(folder.path, 'data'),
  ]);
  const client = new S3Client({ endpoint, region, credentials: { ...credentials }, forcePathStyle: true });
  await until('MinIO is ready', 60_000, async () => {
    if (!server.isRunning) throw new Error(`MinIO exited: ${server.output}`);
    return (await fetch(`${endpoint}/minio/health/cluster`, { signal: AbortSignal.timeout(2_000) }).catch(() => undefined))?.ok === true;
  });
  return {
    endpoint,
    process: server,
    async createBucket(bucket) {
      await client.send(new CreateBucketCommand({ Bucket: bucket }), { abortSignal: AbortSignal.timeout(30_000) });
      return { bucket, endpoint, region, credentials };
    },
    async stop() {
      client.destroy();
      await server.kill9();
      folder.remove();
    },
  };
}

/** A case passes unless it throws. `bucket` is new and empty. */
export type S3Cases = Readonly<Record<string, (bucket: S3Options, server: S3Server) => Promise<void>>>;
