import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Clock } from '@daybook/runtime';
import type { KubernetesOptions } from '../common/kubernetes-api.ts';
import { temporaryFolder } from './run-daybook.ts';

export interface ApiRequest {
  readonly method: string;
  readonly url: string;
  readonly body: string;
}

/** Undefined breaks the connection. */
type Respond = (request: ApiRequest) => { status: number; object?: object | undefined; retryAfter?: string | undefined } | undefined;

const fixture = (name: string): Buffer => readFileSync(new URL(`../fixtures/api-server.${name}`, import.meta.url));

/** A clock that advances only during a sleep. */
export function quickClock(): Clock {
  let nowMs = 0;
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms;
  };
  return { monoMs: () => nowMs, sleep } as unknown as Clock;
}

/** A mock of Kubernetes' API server on loopback. Resolves to the options of a pod in the namespace `messages`. */
export async function mockApiServer(t: { teardown(end: () => unknown): void }, respond: Respond): Promise<KubernetesOptions> {
  const folder = temporaryFolder(t);
  for (const [name, content] of Object.entries({ token: 'the-token\n', namespace: 'messages', 'ca.crt': fixture('crt') }))
    writeFileSync(`${folder}/${name}`, content);
  const server = createServer({ cert: fixture('crt'), key: fixture('key') }, (request, response) => {
    void text(request).then((body) => {
      const answer = respond({ method: request.method ?? '', url: request.url ?? '', body });
      if (answer === undefined) {
        request.socket.destroy();
        return;
      }
      if (answer.retryAfter !== undefined) response.setHeader('retry-after', answer.retryAfter);
      response.writeHead(request.headers.authorization === 'Bearer the-token' ? answer.status : 401).end(JSON.stringify(answer.object ?? {}));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  const environment = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String((server.address() as AddressInfo).port) };
  return { environment, clock: quickClock(), folder };
}
