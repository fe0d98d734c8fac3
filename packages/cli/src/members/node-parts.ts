import { getHeapStatistics } from 'node:v8';
import { type Clock, createLogger, type Disk, type Logger, Metrics, type Random } from '@daybook/runtime';
import { CertificateFiles, RealClock, RealDisk, RealRandom, tlsErrors } from '@daybook/runtime/real';
import { z } from 'zod';
import { readSecret } from '../common/key-files.ts';
import { version } from '../package-files.ts';

/** Settings that every server process has. */
export const processSettings = {
  logFormat: z.enum(['text', 'json']).default('text').describe('Log format. Logs go to standard error.'),
  logLevel: z.enum(['debug', 'info', 'warn', 'error']).default('info').describe('Minimum log level.'),
};

/** What a process hands to its parts. */
export interface NodeParts {
  clock: Clock;
  random: Random;
  disk: Disk;
  logger: Logger;
  metrics: Metrics;
  /** By which the processes of a cluster know each other. */
  clusterSecret?: string | undefined;
  /** The certificate of this process, and whom in the cluster it trusts. */
  certificates?: CertificateFiles | undefined;
  /** The same, if its HTTP service is to be encrypted as well. */
  httpCertificates?: CertificateFiles | undefined;
  /** Whom it trusts to be ZooKeeper, and what it shows there. */
  metadataCertificates?: CertificateFiles | undefined;
}

/** Settings that name a certificate, its key, and those who sign for others. */
const clusterFiles = ['bookkeeperTLSCertificateFilePath', 'bookkeeperTLSKeyFilePath', 'bookkeeperTLSTrustCertsFilePath'] as const;
const metadataFiles = ['metadataTlsCertificateFilePath', 'metadataTlsKeyFilePath', 'metadataTlsTrustCertsFilePath'] as const;
type FileSettings = typeof clusterFiles | typeof metadataFiles;
type CertificatePaths = { readonly [Setting in FileSettings[number]]?: string | undefined };

interface ProcessConfig extends CertificatePaths {
  readonly logFormat: 'text' | 'json';
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error';
  readonly clusterSecret?: string | undefined;
  readonly httpServerTlsEnable?: boolean | undefined;
}

export function nodeParts(config: ProcessConfig): NodeParts {
  const clock = new RealClock();
  const logger = createLogger({ clock, format: config.logFormat, level: config.logLevel });
  const { httpServerTlsEnable = false } = config;
  const certificates = certificatesOf(config, clusterFiles, { clock, logger, isWanted: httpServerTlsEnable, isShown: true });
  return {
    clock,
    random: new RealRandom(),
    disk: new RealDisk(),
    logger,
    metrics: processMetrics(),
    clusterSecret: readSecret(config.clusterSecret, 16),
    certificates,
    httpCertificates: httpServerTlsEnable ? certificates : undefined,
    metadataCertificates: certificatesOf(config, metadataFiles, { clock, logger, isWanted: false, isShown: false }),
  };
}

function processMetrics(): Metrics {
  const metrics = new Metrics({ processMetrics: true });
  const buildInfo = metrics.gauge({ name: 'daybook_build_info', help: 'Always 1; the label is the version of this process', labels: ['version'] });
  buildInfo.with({ version: version() }).set(1);
  metrics.computedGauge({
    name: 'daybook_heap_limit_bytes',
    help: 'The size of the heap at which this process aborts.',
    collect: (set) => set(getHeapStatistics().heap_size_limit, {}),
  });
  return metrics;
}

/** For a service that restarts within its process: computed gauges would keep reading its predecessor. */
export function withNewMetrics(parts: NodeParts): NodeParts {
  return { ...parts, metrics: processMetrics() };
}

/** Of a command that ends soon: it knows the cluster by the same variables as the servers. */
export function toolParts(environment: Readonly<Record<string, string | undefined>> = process.env): NodeParts {
  return nodeParts({
    logFormat: 'text',
    logLevel: 'error',
    clusterSecret: environment.DAYBOOK_CLUSTER_SECRET,
    bookkeeperTLSCertificateFilePath: environment.DAYBOOK_BOOKKEEPER_TLS_CERTIFICATE_FILE_PATH,
    bookkeeperTLSKeyFilePath: environment.DAYBOOK_BOOKKEEPER_TLS_KEY_FILE_PATH,
    bookkeeperTLSTrustCertsFilePath: environment.DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH,
    metadataTlsCertificateFilePath: environment.DAYBOOK_METADATA_TLS_CERTIFICATE_FILE_PATH,
    metadataTlsKeyFilePath: environment.DAYBOOK_METADATA_TLS_KEY_FILE_PATH,
    metadataTlsTrustCertsFilePath: environment.DAYBOOK_METADATA_TLS_TRUST_CERTS_FILE_PATH,
  });
}

interface CertificateUse extends Pick<NodeParts, 'clock' | 'logger'> {
  /** Something is to be encrypted, whether files are named or not. */
  readonly isWanted: boolean;
  /** A certificate of its own is needed, not only those who are trusted. */
  readonly isShown: boolean;
}

/** All three files or none, or at least those who are trusted: with others missing, something would be open that looks closed. `TLS_BAD_FILES`. */
function certificatesOf(
  config: CertificatePaths,
  names: FileSettings,
  { isWanted, isShown, ...parts }: CertificateUse,
): CertificateFiles | undefined {
  const [certificateFile, keyFile, trustedFile] = names.map((name) => config[name]);
  const missing = names.filter((name) => config[name] === undefined);
  if (missing.length === names.length && !isWanted) return undefined;
  const settings = names.join(', ');
  const isComplete = missing.length === 0 || (!isShown && missing.length === 2 && trustedFile !== undefined);
  if (!isComplete) throw tlsErrors.BAD_FILES(settings, `${missing.join(' and ')} is not set`);
  return new CertificateFiles({ certificateFile, keyFile, trustedFile }, { ...parts, settings });
}

/** For failures after which nothing the process holds can be trusted (rule "a failed sync ends the process"): says why and ends it, without any clean-up. */
export function exitAtOnce(logger: Logger): (error: unknown) => void {
  return (error) => {
    logger.error({ error }, 'fatal error; restart the process to recover from disk');
    process.exit(1);
  };
}
