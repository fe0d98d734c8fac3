import { origin } from '@daybook/broker/backup';
import { ClientError } from '@daybook/client';
import t from 'tap';
import { cliErrors } from '../../common/errors.ts';
import { Attempts } from './attempts.ts';
import { LogCopy } from './log-copy.ts';

const topic = 'persistent://public/default/orders';

function isRetried(error, retryMs = 60_000) {
  const attempts = new Attempts(retryMs, () => {});
  attempts.failed(topic, error);
  return attempts.failures.size === 0;
}

/** The source reports an empty, terminated log, and `stored` is its record in the metadata. The target is at `end` until that is stored. */
function copyOf(stored, end = origin) {
  const stats = { ledgers: [], lastConfirmedEntry: '-1:-1', cursors: {}, state: 'Terminated', totalSize: 0 };
  const source = {
    bytes: async () => Buffer.from(JSON.stringify(stats)),
    json: async (_, path) => (path.endsWith('internal-info') ? stored : { subscriptions: {}, getSchemaResponses: [] }),
  };
  const target = {
    json: async () => ({ getSchemaResponses: [] }),
    async onTopic(_method, _topic, path) {
      if (!path.includes('/entries')) return undefined;
      const reached = end;
      if (path.endsWith('isLast=true')) end = origin;
      return reached;
    },
  };
  const record = { get: () => ({}), refresh: async () => ({}), set: async () => {}, update: async () => {} };
  const sides = { id: 'migrate-test', source: { calls: source }, target: { calls: target }, record };
  return new LogCopy({ sides, tally: {}, partitionsOf: () => [] }, topic, { id: sides.id, isLoading: true }, true);
}

t.test('temporary failures are retried until their time is over, and others are not', async (t) => {
  const temporary = [
    new ClientError('UNREACHABLE', 'down'),
    new ClientError('NO_TOKEN', 'the provider is down'),
    new ClientError('REFUSED', 'busy', 503),
    cliErrors.SOURCE_CHANGED('changed'),
    cliErrors.COPY_REOPENED(topic, 'during its verification'),
  ];
  for (const error of temporary) t.same([isRetried(error), isRetried(error, 0)], [true, false], error.code);
  for (const error of [new ClientError('REFUSED', 'expired'), cliErrors.COPY_DIFFERS(topic, 'differs')]) t.notOk(isRetried(error), error.code);
});

t.test('the source stores a later end than it has reported → CLI_SOURCE_CHANGED', async (t) => {
  const stored = { ledgers: [{ ledgerId: 1, entries: 1 }], terminatedPosition: { ledgerId: 1, entryId: 0 } };
  await t.rejects(copyOf(stored).follow(false), { code: 'CLI_SOURCE_CHANGED' });
});

t.test('the target loses its unfinished ledger during the cut-over → CLI_COPY_REOPENED', async (t) => {
  const copy = copyOf({}, { ledgerId: 1, entryId: 0 });
  await t.rejects(copy.open({ redirects: false, abandonsTransactions: false }), { code: 'CLI_COPY_REOPENED' });
});
