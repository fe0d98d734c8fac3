import t from 'tap';
import { ProducerHold } from './producer-hold.ts';

/** Holds a topic of a mock Pulsar, and returns how often its cursors were inspected. `isIdle` gets that count. */
async function hold(failoverDelayMs, isIdle) {
  let inspections = 0;
  const calls = {
    json: async () => ({ subscriptions: { 'a worker': { consumers: [{}] }, unused: { consumers: [] } } }),
    bytes: async () => {
      const cursors = { 'a+worker': { waitingReadOp: await isIdle(++inspections) }, unused: { waitingReadOp: false } };
      return JSON.stringify({ lastConfirmedEntry: '1:0', ledgers: [], cursors });
    },
  };
  const connection = { attach: () => 0n, request: async () => ({}), close: () => {} };
  const config = { activeConsumerFailoverDelayTimeMillis: String(failoverDelayMs) };
  const producerHold = new ProducerHold({ source: { calls, config }, client: { connectionFor: async () => connection } });
  await producerHold.begin(['persistent://public/default/jobs']);
  producerHold.end();
  return inspections;
}

t.test('the cut-over waits until the cursors of connected consumers are idle', async (t) => {
  t.equal(await hold(60_000, (count) => count >= 12), 12);
});

t.test('a failed inspection is retried', async (t) => {
  const failFirst = (count) => {
    if (count === 1) throw new Error('the topic is loading');
    return true;
  };
  t.equal(await hold(60_000, failFirst), 2);
});

t.test('an inspection without a response does not block the cut-over', async (t) => {
  t.equal(await hold(0, () => new Promise(() => {})), 1);
});

t.test('a consumer that never catches up does not block the cut-over', async (t) => {
  t.ok((await hold(0, () => false)) > 0);
});
