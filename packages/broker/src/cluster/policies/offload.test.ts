import t from 'tap';
import { checkBrokerConfig } from '../../check-config.ts';
import { brokerConfigSchema } from '../../common/config/config.ts';
import { policiesIn, policiesKey } from '../../topics/base/log-properties.ts';
import { shownPolicies } from './namespace-policies.ts';
import { offloadRules } from './offload.ts';

t.test('offload rules: the most specific level wins, and only a namespace threshold of -1 means unset', async (t) => {
  const policy = (value) => ({ offload_policies: { managedLedgerOffloadThresholdInBytes: value } });
  for (const [namespace, topic, expected] of [
    [{ offload_threshold: -1 }, {}, 1],
    [{ offload_threshold: -1, ...policy(2) }, {}, 2],
    [{ offload_threshold: 0, ...policy(2) }, policy(null), 0],
    [{ offload_threshold: 3 }, policy(4), 4],
    [policy(-1), {}, Infinity],
    [policy('stored by an earlier release'), {}, 1],
  ]) {
    t.equal(offloadRules({ broker: { offload_threshold: 1 }, namespace, topic }).thresholdBytes, expected);
  }
});

t.test('offload policies: credentials that an earlier release stored are never shown', async (t) => {
  const stored = {
    offload_policies: { s3ManagedLedgerOffloadCredentialSecret: 's', fileSystemURI: 'hdfs://u:s@127.0.0.1/a', extra: { access_key: 's', a: 1 } },
  };
  const shown = { offload_policies: { fileSystemURI: 'hdfs://127.0.0.1/a', extra: { a: 1 } } };
  t.same(shownPolicies(stored), shown);
  t.same(policiesIn(new Map([[policiesKey, JSON.stringify(stored)]])), shown);
});

t.test('offload settings: an incomplete destination is rejected by name', async (t) => {
  const s3 = { managedLedgerOffloadDriver: 'S3', s3ManagedLedgerOffloadBucket: 'b' };
  for (const [settings, message] of [
    [{ managedLedgerOffloadDriver: 'aws-s3' }, /needs s3ManagedLedgerOffloadBucket/],
    [{ managedLedgerOffloadDriver: 'filesystem' }, /needs fileSystemURI/],
    [{ managedLedgerOffloadDriver: 'filesystem', fileSystemURI: 'hdfs://127.0.0.1/a' }, /needs fileSystemURI/],
    [{ ...s3, s3ManagedLedgerOffloadServiceEndpoint: '127.0.0.1:9000' }, /must be an http/],
    [{ ...s3, s3ManagedLedgerOffloadServiceEndpoint: 'http://u:p@127.0.0.1' }, /without credentials/],
  ]) {
    t.throws(() => checkBrokerConfig(brokerConfigSchema.parse(settings)), message);
  }
});
