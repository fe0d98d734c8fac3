import t from 'tap';
import { withBrokerDefaults } from './broker-defaults.ts';
import { namespaceSettings } from './settings.ts';

const daybook = { ttlDurationDefaultInSeconds: '0', allowAutoTopicCreation: 'true', subscriptionTypesEnabled: '["Shared","Exclusive"]' };

function copied(pulsar: Record<string, string>, own = {}, config: Record<string, string> = daybook) {
  const { policies, leftOut } = withBrokerDefaults({ source: { config: pulsar, cluster: 'old' }, target: { config, cluster: 'new' } }, own);
  const settings = namespaceSettings('a/b', policies, 'old', () => true);
  return { ...Object.fromEntries(Array.from(settings.byName, ([name, { value }]) => [name, value])), leftOut: [...leftOut, ...settings.leftOut] };
}

t.test("Pulsar's own defaults → no policy", async (t) => {
  const stock = { ...daybook, subscriptionTypesEnabled: '[Exclusive, Shared]', defaultRetentionTimeInMinutes: '0', defaultRetentionSizeInMB: '0' };
  t.same(copied({ ...stock, schemaCompatibilityStrategy: 'FULL', backlogQuotaDefaultLimitGB: '-1.0' }), { leftOut: [] });
});

t.test('settings that differ → policies, where the namespace has none', async (t) => {
  const pulsar = {
    defaultRetentionTimeInMinutes: '-1',
    defaultRetentionSizeInMB: '-1',
    ttlDurationDefaultInSeconds: '60',
    allowAutoTopicCreation: 'false',
    allowAutoTopicCreationType: 'non-partitioned',
    defaultNumPartitions: '1',
    dispatchThrottlingRatePerTopicInMsg: '5',
    schemaCompatibilityStrategy: 'BACKWARD',
    backlogQuotaDefaultLimitGB: '1.0',
    backlogQuotaDefaultLimitSecond: '-1',
    backlogQuotaDefaultRetentionPolicy: 'producer_exception',
  };
  t.match(copied(pulsar, { message_ttl_in_seconds: 7 }), {
    retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 },
    messageTTL: 7,
    autoTopicCreation: { allowAutoTopicCreation: false },
    dispatchRate: { dispatchThrottlingRateInMsg: 5 },
    schemaCompatibilityStrategy: 'BACKWARD',
    'backlogQuotaMap destination_storage': { limitSize: 2 ** 30, policy: 'producer_exception' },
    leftOut: { length: 0 },
  });
  t.match(copied(pulsar, { retention_policies: { retentionTimeInMinutes: 1, retentionSizeInMB: 1 } }).leftOut, [/backlog quota/]);
});

t.test("a TTL of Daybook's brokers that Pulsar lacks → switched off", async (t) => {
  t.equal(copied({ ttlDurationDefaultInSeconds: '0' }, {}, { ttlDurationDefaultInSeconds: '60' }).messageTTL, 0);
});
