import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { isFromThisMachine } from '@daybook/runtime/internal';
import { readCredentials, readSecret } from '../common/key-files.ts';

// Who may use the HTTP port of a bookie or an autorecovery process.

export interface MemberCredentials {
  readonly clusterSecret?: string | undefined;
  readonly metadataCredentials?: string | undefined;
}

interface AccessSettings extends MemberCredentials {
  readonly bookkeeperTLSCertificateFilePath?: string | undefined;
  readonly metricsToken?: string | undefined;
  readonly authenticateMetricsEndpoint: boolean;
}

export type RefusalOf = (request: IncomingMessage) => string | undefined;

const healthChecks: readonly string[] = ['/healthz', '/readyz', '/heartbeat'];

/** A process that has any of the cluster's credentials requires one of them on every path but its health checks. */
export function memberAccess(settings: AccessSettings): RefusalOf {
  const secrets = secretsOf(settings);
  const metricsToken = readSecret(settings.metricsToken, 24);
  const isProtected = secrets.length > 0 || settings.bookkeeperTLSCertificateFilePath !== undefined;
  const isMember = (request: IncomingMessage): boolean => {
    // A certificate alone gives a caller nothing to show here.
    if (secrets.length === 0) return isFromThisMachine(request);
    const token = bearerOf(request);
    return secrets.some((secret) => isSame(token, secret) || token.split('.', 2).some((part) => isSame(part, proofOf(secret))));
  };
  return (request) => {
    const [path = '/'] = (request.url ?? '/').split('?', 1);
    if (healthChecks.includes(path)) return undefined;
    if (path === '/metrics') {
      if (!settings.authenticateMetricsEndpoint || (!isProtected && metricsToken === undefined)) return undefined;
      const isReader = metricsToken !== undefined && isSame(bearerOf(request), metricsToken);
      return isReader || (isProtected && isMember(request)) ? undefined : 'send "Authorization: Bearer TOKEN" with the metricsToken of this process';
    }
    if (!isProtected || isMember(request)) return undefined;
    return secrets.length === 0
      ? 'without clusterSecret or metadataCredentials, this port serves only its own machine'
      : 'send "Authorization: Bearer TOKEN" with the clusterSecret or metadataCredentials of this process (daybook shell: set DAYBOOK_CLUSTER_SECRET or DAYBOOK_METADATA_CREDENTIALS)';
  };
}

/** Carries hashes, because a secret can be bytes that no header can hold. */
export function memberHeaders(credentials: MemberCredentials): Record<string, string> {
  const proofs = secretsOf(credentials).map(proofOf);
  return proofs.length === 0 ? {} : { authorization: `Bearer ${proofs.join('.')}` };
}

function secretsOf({ clusterSecret, metadataCredentials }: MemberCredentials): string[] {
  return [readSecret(clusterSecret, 16), readCredentials(metadataCredentials)].filter((secret) => secret !== undefined);
}

function proofOf(secret: string): string {
  return createHash('sha256').update(`daybook http ${secret}`).digest('hex');
}

function bearerOf({ headers }: IncomingMessage): string {
  return /^Bearer +(.*)$/i.exec(headers.authorization ?? '')?.[1] ?? '';
}

/** Compares digests, which have one length, so that the time taken reveals nothing. */
function isSame(given: string, expected: string): boolean {
  return timingSafeEqual(Buffer.from(proofOf(given)), Buffer.from(proofOf(expected)));
}
