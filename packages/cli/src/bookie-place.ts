import { existsSync, readFileSync } from 'node:fs';
import { request } from 'node:https';
import type { Clock } from '@daybook/runtime';

/** Whether the place of a bookie that was told to end is still wanted. */
export type PlaceAnswer =
  /** Somebody starts it again, or the whole cluster stops. */
  | { is: 'wanted' }
  /** It was scaled away: nobody will start it again. */
  | { is: 'unwanted' }
  /** Nobody leaves on a guess: a rolling restart would move everything. */
  | { is: 'unknown'; why: string; isDenied?: boolean; retryAfterMs?: number };

export interface BookiePlace {
  ask(): Promise<PlaceAnswer>;
}

/** Where the kubelet puts what a pod may show to the API server. */
export const serviceAccountFolder = '/var/run/secrets/kubernetes.io/serviceaccount';
const askMsMax = 20_000;
/** A server that names a delay is worth a longer wait. The shortest grace period of the chart is 60 s. */
const throttledMsMax = 45_000;
const tryMsMax = 6_000;
const retryMs = 500;

export interface PlaceOptions {
  environment: Readonly<Record<string, string | undefined>>;
  clock: Clock;
  folder?: string;
}

/** The place of this pod in its StatefulSet; undefined where no Kubernetes runs this process, or it was given no account to ask with. */
export function kubernetesPlace({ environment, clock, folder = serviceAccountFolder }: PlaceOptions): BookiePlace | undefined {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443', POD_NAME: podName } = environment;
  const pod = /^(.+)-(\d+)$/.exec(podName ?? '');
  if (host === undefined || pod === null || !existsSync(`${folder}/token`)) return undefined;
  const [, setName = '', ordinal = ''] = pod;
  // Read each time: the kubelet replaces tokens before they expire.
  const read = (name: string): string => readFileSync(`${folder}/${name}`, 'utf8').trim();
  const ask = async (): Promise<PlaceAnswer> => {
    const path = `/apis/apps/v1/namespaces/${read('namespace')}/statefulsets/${setName}`;
    const { status, body, retryAfter } = await get({ host, port, path, token: read('token'), ca: read('ca.crt') });
    if (status === 404) return { is: 'wanted' };
    if (status !== 200) return { is: 'unknown', ...failure(status), retryAfterMs: delayMs(retryAfter, clock) };
    return placeIn(JSON.parse(body) as StatefulSet, Number(ordinal));
  };
  return { ask: () => askWithPatience(ask, clock) };
}

function failure(status: number): { why: string; isDenied: boolean } {
  const causes: Record<number, string> = {
    401: "it rejects the token of the bookie's service account",
    403: `the bookie's service account needs "get" on this StatefulSet`,
    429: 'it is throttling requests',
  };
  const why = `the API server returned ${status}${status in causes ? `: ${causes[status]}` : ''}`;
  return { why, isDenied: status === 401 || status === 403 };
}

/** `Retry-After` holds seconds or a date. */
function delayMs(retryAfter: string | undefined, clock: Clock): number {
  if (retryAfter === undefined) return 0;
  return /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - clock.wallMs() || 0;
}

interface StatefulSet {
  metadata?: { deletionTimestamp?: string };
  spec?: { replicas?: number; ordinals?: { start?: number } };
}

/** A set that is being deleted, or has no replicas, is a cluster that stops: there is nobody to copy to. */
function placeIn({ metadata, spec }: StatefulSet, ordinal: number): PlaceAnswer {
  const replicas = spec?.replicas ?? 1;
  const isStopping = replicas === 0 || metadata?.deletionTimestamp !== undefined;
  return { is: isStopping || ordinal - (spec?.ordinals?.start ?? 0) < replicas ? 'wanted' : 'unwanted' };
}

/** The API server may be busy, or a new one on its way, at the very time when pods are stopped. */
async function askWithPatience(ask: () => Promise<PlaceAnswer>, clock: Clock): Promise<PlaceAnswer> {
  const beganMs = clock.monoMs();
  for (;;) {
    let answer: PlaceAnswer;
    try {
      answer = await ask();
    } catch (error) {
      answer = { is: 'unknown', why: `the API server is unreachable: ${error instanceof Error ? error.message : String(error)}` };
    }
    if (answer.is !== 'unknown') return answer;
    const { retryAfterMs = 0 } = answer;
    const waitMs = Math.max(retryMs, retryAfterMs);
    if (clock.monoMs() + waitMs - beganMs >= (retryAfterMs > 0 ? throttledMsMax : askMsMax)) return answer;
    await clock.sleep(waitMs);
  }
}

function get({
  host,
  port,
  path,
  token,
  ca,
}: Record<'host' | 'port' | 'path' | 'token' | 'ca', string>): Promise<{ status: number; body: string; retryAfter: string | undefined }> {
  return new Promise((resolve, reject) => {
    const headers = { authorization: `Bearer ${token}`, accept: 'application/json' };
    const call = request({ host, port, path, ca, headers, agent: false, timeout: tryMsMax, signal: AbortSignal.timeout(tryMsMax) }, (response) => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => {
        body += part;
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body, retryAfter: response.headers['retry-after'] }));
      response.on('error', reject);
    });
    call.on('error', reject);
    call.end();
  });
}
