import { type Logger, silentLogger } from '@daybook/runtime';
import type { BrokerConfig } from '../../../common/config/config.ts';
import type { RestAnswer, UnderTest } from '../../shared/testing/front-end-under-test.ts';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../../shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../../shared/testing/tokens.ts';

export interface TwoBrokers {
  /** Owns the namespace `acme/shop`. */
  readonly owner: UnderTest;
  /** {@link call} and {@link open} go to this one. */
  readonly other: UnderTest;
  /** The fields of each change that either broker has audited. */
  readonly changes: Record<string, unknown>[];
  /** A path without a leading slash is below `/admin/v2`. */
  call(method: string, path: string, body?: unknown, role?: string): Promise<RestAnswer>;
  open(path: string, role?: string): Promise<TestClient>;
}

/** Two brokers with tokens. The role `admin` administers the tenant `acme`, whose topic `shop/orders` has the subscription `keep`. */
export async function twoBrokers(t: { teardown(end: () => unknown): void }, config: Partial<BrokerConfig> = {}): Promise<TwoBrokers> {
  const changes: TwoBrokers['changes'] = [];
  const logger: Logger = {
    ...silentLogger,
    info: (fields, text) => void (text === 'changed over REST' && changes.push(fields)),
    child: () => logger,
  };
  const options = {
    cluster: new TestCluster(),
    config: { ...withTokens, defaultNumberOfNamespaceBundles: 1, ...config },
    binary: { port: 0 },
    logger,
  };
  const owner = await frontEndUnderTest(t, options);
  let { base } = owner;
  const call: TwoBrokers['call'] = async (method, path, body, role = 'root') =>
    rest(base, method, path.startsWith('/') ? path : `/admin/v2/${path}`, JSON.stringify(body), { headers: await as(role) });
  await call('PUT', 'tenants/acme', { adminRoles: ['admin'], allowedClusters: ['standalone'] });
  await call('PUT', 'namespaces/acme/shop');
  await call('PUT', 'persistent/acme/shop/orders/subscription/keep', 'earliest');
  const other = await frontEndUnderTest(t, options);
  base = other.base;
  const open: TwoBrokers['open'] = async (path, role = 'admin') => {
    const client = await TestClient.open(base, path, await as(role));
    t.teardown(() => client.socket.terminate());
    return client;
  };
  return { owner, other, changes, call, open };
}
