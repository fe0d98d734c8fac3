// The settings of the topology `production`: TLS and a token for the client, and every entry through the journal.
import { execFileSync } from 'node:child_process';
import { createHmac, randomBytes } from 'node:crypto';
import { join } from 'node:path';

export interface Production {
  /** For Daybook and Pulsar, which need `brokerServicePortTls` too. */
  readonly settings: Readonly<Record<'daybook' | 'pulsar', readonly string[]>>;
  /** Added to those, they encrypt the connections to the bookies. */
  readonly bookieTls: Production['settings'];
  readonly certificate: string;
  readonly token: string;
}

/** Writes a certificate and its key into `folder`. Requests without a token, which set the benchmark up, count as the superuser's. */
export function productionIn(folder: string): Production {
  const certificate = join(folder, 'certificate.pem');
  const key = join(folder, 'key.pem');
  const secret = randomBytes(32);
  // Pulsar's Java client verifies the host name, which it may get from a reverse lookup.
  const subject = ['-subj', '/CN=127.0.0.1', '-addext', 'subjectAltName=IP:127.0.0.1,DNS:localhost'];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...subject, '-keyout', key, '-out', certificate], { stdio: 'ignore' });
  const signed = [{ alg: 'HS256' }, { sub: 'admin' }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const both = [
    ...[`tlsCertificateFilePath=${certificate}`, `tlsKeyFilePath=${key}`, `tokenSecretKey=data:;base64,${secret.toString('base64')}`],
    ...['authenticationEnabled=true', 'authorizationEnabled=true', 'superUserRoles=admin', 'anonymousUserRole=admin'],
  ];
  const toBookies = [
    `bookkeeperTLSCertificateFilePath=${certificate}`,
    `bookkeeperTLSKeyFilePath=${key}`,
    `bookkeeperTLSTrustCertsFilePath=${certificate}`,
  ];
  const apache = [
    'tlsKeyStoreType=PEM',
    `tlsKeyStore=${key}`,
    `tlsCertificatePath=${certificate}`,
    'tlsTrustStoreType=PEM',
    `tlsTrustStore=${certificate}`,
  ];
  return {
    bookieTls: {
      daybook: toBookies,
      pulsar: [
        ...toBookies,
        ...apache,
        'tlsClientAuthentication=true',
        'tlsProviderFactoryClass=org.apache.bookkeeper.tls.TLSContextFactory',
        'bookkeeperTLSClientAuthentication=true',
      ],
    },
    settings: {
      // A journal on its own volume is never bypassed.
      daybook: [...both, 'journalBypassEnabled=false'],
      pulsar: [...both, 'authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken'],
    },
    certificate,
    token: `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`,
  };
}
