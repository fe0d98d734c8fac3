import type { BrokerConfig, FrontEndOptions } from '@daybook/broker';
import { CertificateFiles, tlsErrors } from '@daybook/runtime/real';
import { cliErrors } from '../common/errors.ts';
import { chosenPort } from '../common/free-port.ts';
import type { NodeParts } from './node-parts.ts';

/** Throws if the TLS settings contradict each other or name unusable files. */
export function checkBrokerTls(config: BrokerConfig, { clock, logger }: Pick<NodeParts, 'clock' | 'logger'>): void {
  const { webServicePortTls: port, tlsCertificateFilePath: certificateFile, tlsKeyFilePath: keyFile, tlsTrustCertsFilePath: trustedFile } = config;
  if (config.tlsRequireTrustedClientCertOnConnect && trustedFile === undefined)
    throw cliErrors.USAGE('tlsRequireTrustedClientCertOnConnect needs tlsTrustCertsFilePath');
  if (config.brokerClientTlsEnabled) brokerCertificates(config, { clock, logger, port }).certificates.close();
  if ((port ?? config.brokerServicePortTls) === undefined) return;
  const settings = 'tlsCertificateFilePath and tlsKeyFilePath';
  if (certificateFile === undefined || keyFile === undefined)
    throw tlsErrors.BAD_FILES(settings, `${port === undefined ? 'brokerServicePortTls' : 'webServicePortTls'} needs both`);
  new CertificateFiles({ certificateFile, keyFile, trustedFile }, { clock, logger, settings }).close();
}

/** With a port that is known: the other brokers are told of it. */
export async function tlsOptions(config: BrokerConfig, host: string, wantedPort: number | undefined): Promise<FrontEndOptions['tls']> {
  const { tlsCertificateFilePath: certificateFile, tlsKeyFilePath: keyFile, tlsTrustCertsFilePath: trustedFile } = config;
  const isCertificateRequired = config.tlsRequireTrustedClientCertOnConnect;
  if (wantedPort === undefined) return undefined;
  const port = await chosenPort(host, wantedPort);
  return { port, certificateFile: certificateFile ?? '', keyFile: keyFile ?? '', trustedFile, isCertificateRequired };
}

export function brokerCertificates(config: BrokerConfig, { port, ...parts }: Pick<NodeParts, 'clock' | 'logger'> & { port: number | undefined }) {
  if (port === undefined) throw cliErrors.USAGE('brokerClientTlsEnabled needs webServicePortTls, the port that other brokers connect to');
  const trustedFile = config.brokerClientTrustCertsFilePath ?? config.tlsTrustCertsFilePath;
  const files = { certificateFile: config.tlsCertificateFilePath, keyFile: config.tlsKeyFilePath, trustedFile };
  const settings = 'tlsCertificateFilePath, tlsKeyFilePath and brokerClientTrustCertsFilePath';
  return { port, certificates: new CertificateFiles(files, { ...parts, settings }) };
}
