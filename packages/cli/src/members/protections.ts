import type { Property } from '@daybook/runtime/text';

/** Matches by topic, not by exact name, so that misspelt keys and those of newer Pulsar versions are caught too. */
const securityTopic = /auth|tls|ssl(?!e)|sasl|kerberos|athenz|secur|encrypt|token|openid|passw|secret|superuser|proxyroles|keystore|truststore/i;

/** Keys that only tune or relax a mechanism, or identify this broker to its peers. Ignoring them opens nothing. */
const harmless: readonly RegExp[] = [
  /(Store|File|Cert)Types?$/,
  /(tls|ssl)Provider$/i,
  /Refresh\w*Sec(onds)?$/,
  /^saslJaas(ClientAllowedIds|\w+SectionName)$/,
  /^openID(Cache|Http|KeyIdCache)/,
  /^brokerClientAuthentication(Plugin|Parameters)$/,
  /^(tlsAllowInsecureConnection|bookkeeperTLSProviderFactoryClass)$/,
];

/** Built-in Pulsar classes whose behaviour Daybook has. */
const builtIn = /^org\.apache\.pulsar\.[a-z.]+\.(AuthenticationProvider(Token|Tls|OpenID|Basic)|DefaultPulsarSslFactory)$/;

/** Protections whose names do not mention security. */
const others =
  /^(brokerInterceptors|entryFilterNames|isSchemaValidationEnforced|httpRequestsLimitEnabled|strictBookieAffinityEnabled|disableServerSocketBind|\w+PayloadProcessors)$/;

/** Switches that Daybook turns on by itself when the named setting is present. */
const impliedBy: ReadonlyMap<string, string> = new Map([
  ['tlsEnabled', 'webServicePortTls'],
  ['bookkeeperTLSClientAuthentication', 'bookkeeperTLSCertificateFilePath'],
]);

/** Whether ignoring an unsupported key would leave off a protection that the file asks for. */
export function enablesProtection({ name, value }: Property, isSet: (name: string) => boolean): boolean {
  if (name === 'isAllowAutoUpdateSchemaEnabled') return value.toLowerCase() === 'false';
  if (/^(false|null|)$/i.test(value) || isSet(impliedBy.get(name) ?? '')) return false;
  if (harmless.some((pattern) => pattern.test(name)) || value.split(',').every((item) => builtIn.test(item.trim()))) return false;
  return securityTopic.test(name) || others.test(name);
}
