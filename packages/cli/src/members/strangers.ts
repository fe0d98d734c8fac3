import { isLoopback } from '@daybook/broker';
import { cliErrors } from '../common/errors.ts';
import type { MemberCredentials } from './member-access.ts';

/** Whoever reaches a broker where nobody has to say who they are may do everything: other machines only when somebody has said so. `CLI_OPEN_TO_ALL`. */
export function refuseStrangers(config: { readonly host: string; readonly authenticationEnabled: boolean; readonly allowAnonymous: boolean }): void {
  if (!isLoopback(config.host) && !config.authenticationEnabled && !config.allowAnonymous) throw cliErrors.OPEN_TO_ALL(config.host);
}

interface MemberSettings extends MemberCredentials {
  readonly host: string;
  readonly allowAnonymous: boolean;
  readonly bookkeeperTLSCertificateFilePath?: string | undefined;
  readonly metadataTlsCertificateFilePath?: string | undefined;
}

/** The same for the ZooKeeper nodes of every cluster member, and for a bookie's data port. `CLI_NO_CLUSTER_CREDENTIALS`. */
export function requireClusterCredentials(config: MemberSettings, role: 'broker' | 'bookie' | 'autorecovery'): void {
  if (isLoopback(config.host) || config.allowAnonymous) return;
  const missing: string[] = [];
  if (role === 'bookie' && (config.clusterSecret ?? config.bookkeeperTLSCertificateFilePath) === undefined) missing.push('clusterSecret');
  const hasCertificates = config.metadataTlsCertificateFilePath !== undefined && config.bookkeeperTLSCertificateFilePath !== undefined;
  if (config.metadataCredentials === undefined && !hasCertificates) missing.push('metadataCredentials');
  if (missing.length > 0) throw cliErrors.NO_CLUSTER_CREDENTIALS(config.host, missing.join(' and '));
}
