import { connect, isIP } from 'node:net';
import { connect as connectEncrypted } from 'node:tls';
import type { Logger } from '@daybook/runtime';
import type { CertificateFiles } from '@daybook/runtime/real';
import type { ToBrokers } from '../../common/contract/broker.ts';

interface EncryptedParts {
  readonly certificates: Pick<CertificateFiles, 'current'>;
  readonly logger: Logger;
  /** Undefined: that broker takes no encrypted connections. Rejects when nobody knows. */
  tlsPortOf(brokerId: string): Promise<number | undefined>;
}

/** By the id of a broker, its plain address, to its port for TLS. One that has none yet is spoken to as before, so that a cluster which runs changes over broker by broker. */
export function encryptedToBrokers({ certificates, logger, tlsPortOf }: EncryptedParts): ToBrokers {
  const open = async (host: string, port: number) => {
    const brokerId = `${host.includes(':') ? `[${host}]` : host}:${port}`;
    const tlsPort = await tlsPortOf(brokerId);
    if (tlsPort !== undefined) {
      // TLS knows no addresses as names of servers; the certificate is compared with the host all the same.
      return connectEncrypted({ ...certificates.current, host, port: tlsPort, servername: isIP(host) === 0 ? host : '' });
    }
    logger.warn({ brokerId }, 'this broker has no webServicePortTls yet: connections to it are not encrypted');
    return connect({ host, port });
  };
  return {
    agent: undefined,
    createConnection: ({ host, port }, done) => {
      open(host ?? '', Number(port)).then(
        (socket) => done(null, socket),
        (error: Error) => done(error, undefined as never),
      );
      return undefined;
    },
  };
}
