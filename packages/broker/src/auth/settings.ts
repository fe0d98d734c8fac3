import { z } from 'zod';

const roles = () => z.array(z.string().min(1));

/** Who may use a broker, and how they show who they are: docs/security.md. Names and meaning are Pulsar's. */
export const authSettings = {
  authenticationEnabled: z.boolean().default(false).describe('Clients have to say who they are, with a token.'),
  authorizationEnabled: z
    .boolean()
    .default(true)
    .describe('With `authenticationEnabled`: each role may do only what it was allowed to. `false`: whoever is known may do everything.'),
  allowAnonymous: z
    .boolean()
    .default(false)
    .describe('A broker without `authenticationEnabled` listens also where other machines reach it. Without this it refuses to start there.'),
  superUserRoles: roles().default([]).describe('Roles that may do everything.'),
  adminToken: z
    .string()
    .refine((text) => text.startsWith('file:') || text.length >= 24, 'write 24 characters or more, or file:PATH')
    .meta({ secret: true })
    .optional()
    .describe(
      'A token that is a mere text, 24 characters or more, or `file:PATH`: whoever shows it has the first role of `superUserRoles`. For installations that cannot sign one, as the Helm chart.',
    ),
  maxFailedAuthenticationsPerIpPerMinute: z
    .int()
    .min(0)
    .default(0)
    .describe(
      'An address that showed so many bad tokens within a minute is refused (429) until the minute is over, whatever it shows; 0: never. Not for brokers behind a proxy, where all clients have its address.',
    ),
  anonymousUserRole: z.string().min(1).optional().describe('The role of clients that do not say who they are; without it they are refused.'),
  brokerServicePort: z
    .int()
    .min(-1)
    .max(65_535)
    .optional()
    .describe("Port of Pulsar's binary protocol. Default: 6650, or a free port if that is in use. 0 takes a free port; -1 disables the listener."),
  brokerServicePortTls: z.int().min(0).max(65_535).optional().describe('Port of the binary protocol with TLS; 0 takes a free port.'),
  advertisedListeners: z
    .array(z.string().refine((text) => /^[\w-]+:pulsar(\+ssl)?:\/\/\S+:\d+$/.test(text), 'expected NAME:pulsar://HOST:PORT'))
    .default([])
    .describe(
      'Addresses at which binary-protocol clients reach this broker directly, as `NAME:pulsar://HOST:PORT`. Without any, clients stay on their service URL and brokers relay.',
    ),
  basicAuthConf: z
    .string()
    .min(1)
    .meta({ secret: true })
    .optional()
    .describe('Enables basic authentication: an htpasswd file with MD5 (`$apr1$`) or crypt hashes. The user name is the role.'),
  webServicePortTls: z
    .int()
    .min(0)
    .max(65_535)
    .optional()
    .describe('Port of WebSocket and REST with TLS, besides the plain one; 0 takes a free one.'),
  tlsCertificateFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('Certificate of the broker (PEM, with those between it and its root). Read again when it changes.'),
  tlsKeyFilePath: z.string().min(1).optional().describe('Its private key.'),
  tlsTrustCertsFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('Certificates (PEM) of those who sign for clients: a client certificate then says who somebody is, and its common name is the role.'),
  tlsRequireTrustedClientCertOnConnect: z
    .boolean()
    .default(false)
    .describe('Encrypted connections only from who has such a certificate; the other brokers show theirs.'),
  brokerClientTlsEnabled: z
    .boolean()
    .default(false)
    .describe('Brokers reach each other on `webServicePortTls`, and show the certificate of `tlsCertificateFilePath` there.'),
  brokerClientTrustCertsFilePath: z
    .string()
    .min(1)
    .optional()
    .describe('Certificates (PEM) of those who sign for brokers; default: those of `tlsTrustCertsFilePath`, or else the usual authorities.'),
  tokenSecretKey: z
    .string()
    .min(1)
    .meta({ secret: true })
    .optional()
    .describe('Key of tokens signed with HS256, HS384 or HS512: `file:///PATH`, `data:;base64,...` or the base64 alone; 32 bytes or more.'),
  tokenPublicKey: z.string().min(1).optional().describe('Public key of tokens signed with RS, PS, ES or EdDSA, written the same way; DER or PEM.'),
  tokenPublicAlg: z.string().min(1).optional().describe('The only algorithm taken with that key; default: all that fit it.'),
  openIDAllowedTokenIssuers: z
    .array(z.string().regex(/^(?:https:\/\/|http:\/\/(?:127\.0\.0\.1|localhost)[:/])/, 'write https://...'))
    .default([])
    .describe('Outside providers (OpenID Connect) whose tokens are taken, as they write themselves in the claim `iss`. Their keys are fetched.'),
  openIDAllowedAudiences: z.array(z.string().min(1)).default([]).describe('Tokens of these providers must be for one of these audiences.'),
  openIDRoleClaim: z.string().min(1).default('sub').describe('The claim that names the role in tokens of these providers.'),
  tokenAuthClaim: z.string().min(1).default('sub').describe('The claim of a token that names the role.'),
  tokenAudienceClaim: z.string().min(1).default('aud').describe('The claim of a token that names its audience.'),
  tokenAudience: z.string().min(1).optional().describe('Only tokens for this audience are taken.'),
  tokenAllowedClockSkewSeconds: z.int().min(0).max(3600).default(0).describe('By so much the clocks of those who make tokens may differ.'),
};
