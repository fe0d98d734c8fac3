import { readFile, stat } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { remoteErrors } from './errors.ts';

/** How to reach a remote cluster. It holds secrets, so it must not be logged. */
export interface ClusterAccess {
  /** `http://host:port` or `https://host:port`. Either list may be empty. */
  readonly restUrls: readonly string[];
  /** `pulsar://host:port` or `pulsar+ssl://host:port`. */
  readonly brokerUrls: readonly string[];
  /** Options for `tls.connect` and `https.request`. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string; readonly rejectUnauthorized: boolean };
  readonly token: string | undefined;
  readonly listenerName: string | undefined;
}

type ClusterRecord = Readonly<Record<string, unknown>>;

interface Settings extends Omit<ClusterAccess, 'tls'> {
  readonly isInsecure: boolean;
  readonly files: Readonly<Record<'ca' | 'cert' | 'key' | 'token', string | undefined>>;
}

const pluginPackage = 'org.apache.pulsar.client.impl.auth.';
const portsByScheme: Readonly<Record<string, number>> = { http: 80, https: 443, pulsar: 6650, 'pulsar+ssl': 6651 };
const fileBytesMax = 1024 * 1024;
const tokenPattern = /^[!-~]{1,16384}$/;

/** Throws `REMOTE_CLUSTER_INVALID` for settings that Daybook cannot honour. Reads no files. */
export function checkClusterRecord(cluster: string, record: ClusterRecord): void {
  settingsOf(cluster, record);
}

/** Reads the files that a cluster record names, on every call, so that rotated ones apply. Throws `REMOTE_CLUSTER_INVALID`. */
export async function clusterAccess(cluster: string, record: ClusterRecord): Promise<ClusterAccess> {
  const { files, isInsecure, ...settings } = settingsOf(cluster, record);
  const read = async (what: string, path: string): Promise<string> => {
    try {
      const file = await stat(path);
      if (file.isFile() && file.size <= fileBytesMax) return await readFile(path, 'utf8');
    } catch (error) {
      throw remoteErrors.CLUSTER_INVALID(cluster, `its ${what} cannot be read (${(error as { code?: string }).code})`);
    }
    throw remoteErrors.CLUSTER_INVALID(cluster, `its ${what} is not a regular file of at most 1 MiB`);
  };
  const token = files.token === undefined ? settings.token : (await read('token file', files.token)).trim();
  if (token !== undefined && !tokenPattern.test(token)) throw remoteErrors.CLUSTER_INVALID(cluster, 'its token file does not hold one token');
  const pem = {
    ...(files.ca !== undefined && { ca: await read(`trust file ${files.ca}`, files.ca) }),
    ...(files.cert !== undefined && { cert: await read(`certificate file ${files.cert}`, files.cert) }),
    ...(files.key !== undefined && { key: await read(`key file ${files.key}`, files.key) }),
  };
  try {
    if (pem.cert !== undefined) createSecureContext(pem);
  } catch {
    throw remoteErrors.CLUSTER_INVALID(cluster, 'its certificate and key are not a matching pair in PEM format');
  }
  return { ...settings, token, tls: { ...pem, rejectUnauthorized: !isInsecure } };
}

/** `scheme://host:port`, or undefined unless `url` is the address of one server with this scheme. */
export function serverUrl(url: string, scheme: string): string | undefined {
  if (!URL.canParse(url)) return undefined;
  const { protocol, hostname, port, username, password, pathname, search } = new URL(url);
  const isPlain = protocol === `${scheme}:` && hostname !== '' && pathname.length <= 1 && username + password + search === '';
  return isPlain ? `${scheme}://${hostname}:${port || portsByScheme[scheme]}` : undefined;
}

function settingsOf(cluster: string, record: ClusterRecord): Settings {
  const refuse = (why: string): never => {
    throw remoteErrors.CLUSTER_INVALID(cluster, why);
  };
  const text = (field: string): string | undefined => {
    const value = record[field] ?? '';
    return typeof value === 'string' ? value.trim() || undefined : refuse(`${field} must be a string`);
  };
  const flag = (field: string): boolean => {
    const value = record[field] ?? false;
    return typeof value === 'boolean' ? value : refuse(`${field} must be true or false`);
  };
  const urls = (plainField: string, plainScheme: string, tlsScheme: string): string[] => {
    const plain = text(plainField);
    const secure = text(`${plainField}Tls`);
    const isTls = flag('brokerClientTlsEnabled') || plain === undefined;
    if (isTls && secure === undefined) return plain === undefined ? [] : refuse(`brokerClientTlsEnabled needs ${plainField}Tls`);
    const [field, scheme, list] = isTls ? [`${plainField}Tls`, tlsScheme, secure] : [plainField, plainScheme, plain];
    return (list ?? '')
      .split(/[,;]/)
      .map((url, index) => serverUrl(index === 0 || url.includes('://') ? url.trim() : `${scheme}://${url.trim()}`, scheme))
      .map((url) => url ?? refuse(`${field} must be ${scheme}://HOST:PORT, with further hosts after commas`));
  };
  if (text('proxyServiceUrl') !== undefined) refuse('SNI proxies (proxyServiceUrl) are not supported');
  if (flag('brokerClientTlsEnabledWithKeyStore')) refuse('Java key stores are not supported: name PEM files');
  const credentials = credentialsOf(text('authenticationPlugin'), text('authenticationParameters'), refuse);
  const { token, tokenFile, cert = text('brokerClientCertificateFilePath'), key = text('brokerClientKeyFilePath') } = credentials;
  if ((cert === undefined) !== (key === undefined)) refuse('a client certificate needs both a certificate file and a key file');
  return {
    restUrls: urls('serviceUrl', 'http', 'https'),
    brokerUrls: urls('brokerServiceUrl', 'pulsar', 'pulsar+ssl'),
    token,
    listenerName: text('listenerName'),
    isInsecure: flag('tlsAllowInsecureConnection'),
    files: { ca: text('brokerClientTrustCertsFilePath'), cert, key, token: tokenFile },
  };
}

/** The parameters are secret, so no refusal quotes them. */
function credentialsOf(
  plugin: string | undefined,
  parameters: string | undefined,
  refuse: (why: string) => never,
): { token?: string; tokenFile?: string; cert?: string; key?: string } {
  if (plugin === `${pluginPackage}AuthenticationDisabled`) return {};
  if (plugin === undefined) return parameters === undefined ? {} : refuse('authenticationParameters needs authenticationPlugin');
  const given = parameters ?? '';
  if (plugin === `${pluginPackage}AuthenticationTls`) {
    const { tlsCertFile: cert, tlsKeyFile: key } = parameterMap(given);
    return typeof cert === 'string' && typeof key === 'string' ? { cert, key } : refuse('AuthenticationTls needs tlsCertFile and tlsKeyFile');
  }
  if (plugin !== `${pluginPackage}AuthenticationToken`)
    refuse(`authenticationPlugin must be ${pluginPackage}AuthenticationToken or ${pluginPackage}AuthenticationTls`);
  if (given.startsWith('file:')) return { tokenFile: given.replace(/^file:(\/\/)?/, '') };
  const token = given.startsWith('{') ? parameterMap(given).token : given.replace(/^token:\s*/, '');
  return typeof token === 'string' && tokenPattern.test(token) ? { token } : refuse('authenticationParameters must be token:TOKEN or file:PATH');
}

/** A JSON object, or `name:value,name:value`. */
function parameterMap(text: string): Record<string, unknown> {
  if (!text.startsWith('{')) return Object.fromEntries(text.split(',').map((pair) => pair.trim().split(/:(.*)/, 2)));
  try {
    return JSON.parse(text) as Record<string, unknown>;
  } catch {
    return {};
  }
}
