import { configKeys, loadConfig } from '@daybook/runtime';
import t from 'tap';
import { brokerLimits } from '../../limits.ts';
import { brokerConfigSchema } from './config.ts';

t.test("broker config: nothing given → Pulsar's defaults, but smaller reads", async (t) => {
  const config = brokerConfigSchema.parse({});
  t.match(config, { clusterName: 'standalone', maxMessageSize: 5_242_880, managedLedgerMaxEntriesPerLedger: 50_000 });
  t.match(brokerLimits(config), {
    ledgers: { ensembleSize: 2, bytesPerLedgerMax: 2_147_483_648, rolloverTimeMinMs: 600_000, rolloverTimeMaxMs: 14_400_000 },
    dispatch: { readEntriesMax: 100, readBytesMax: 1_048_576, delayedBytesMax: 67_108_864 },
  });
});

t.test('broker config: a message limit above what one entry holds → capped at the largest that works', async (t) => {
  const load = (maxMessageSize: number) => loadConfig({ schema: brokerConfigSchema, flags: { maxMessageSize } });
  t.equal(load(5_242_880).maxMessageSize, 5_242_880);
  t.equal(load(67_108_864).maxMessageSize, 5_242_880);
  t.throws(() => load(67_108_865), { code: 'CONFIG_INVALID', message: /maxMessageSize = 67108865/ });
});

t.test(
  'broker config: memory for messages under way → what is set, at most a quarter of what the process may use, at least the largest message',
  async (t) => {
    const mebibyte = 1024 * 1024;
    const shares = (config: object, usableMemoryBytes?: number) => {
      const { bytesMax, appendBytesMax } = brokerLimits(brokerConfigSchema.parse(config), usableMemoryBytes).memory;
      t.equal(appendBytesMax, Math.min(bytesMax, 64 * mebibyte));
      return bytesMax;
    };
    t.equal(shares({}), 64 * mebibyte);
    t.equal(shares({ inFlightMaxSizeMB: 512 }), 128 * mebibyte);
    t.equal(shares({}, 512 * mebibyte), 32 * mebibyte);
    t.equal(shares({}, 64 * mebibyte), 7_252_652);
  },
);

t.test('broker config: settings that contradict each other → an error that names them', async (t) => {
  const limits = (given: object) => brokerLimits(brokerConfigSchema.parse(given));
  t.throws(() => limits({ managedLedgerDefaultAckQuorum: 3 }), { code: 'BROKER_CONFIG_INVALID', message: /AckQuorum must hold, they are 2, 2, 3/ });
  t.throws(() => limits({ managedLedgerMinLedgerRolloverTimeMinutes: 500 }), { code: 'BROKER_CONFIG_INVALID', message: /MaxLedgerRollover/ });
});

t.test('broker config: every setting → has a meaning for the documentation', async (t) => {
  for (const { name, meaning } of configKeys(brokerConfigSchema)) t.match(meaning, /^[A-Z]./, name);
});
