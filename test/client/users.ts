import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import type { Test } from 'tap';

export const userToken = (user: string, permissions: object[], limits?: object) => tokenOf(user, { daybook: { permissions, limits } });

/** Two brokers with tokens. `far` serves public/default, and clients connect to `near`. */
export async function securedBrokers(t: Test, config: object = {}, frontEnd: object = {}) {
  const options = { config: { ...withTokens, ...config }, binary: { port: 0 }, ...frontEnd };
  const near = await frontEndUnderTest(t, options);
  const far = await frontEndUnderTest(t, { ...options, cluster: near.cluster });
  const clientOf = (token: string | (() => string), more: object = {}) => {
    const client = new Client({ url: `http://${near.base}`, token, timeoutMs: 10_000, ...more });
    t.teardown(() => client.close({ timeoutMs: 100 }));
    return client;
  };
  const root = clientOf(await tokenOf('root'));
  const path = 'namespaces/public/default';
  const { boundaries } = (await root.admin.get(`${path}/bundles`)) as { boundaries: string[] };
  for (let i = 1; i < boundaries.length; i++)
    await root.admin.put(`${path}/${boundaries[i - 1]}_${boundaries[i]}/unload?destinationBroker=${far.base}`);
  return { near, far, root, admin: root.admin, clientOf };
}

/** 200, or the status of the refusal. */
export const statusOf = (work: PromiseLike<unknown>): Promise<number> =>
  Promise.resolve(work).then(
    () => 200,
    (error) => error.status ?? error,
  );
