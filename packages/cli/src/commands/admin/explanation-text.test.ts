import t from 'tap';
import { explanationText } from './explanation-text.ts';

t.test('explanation for people: each reason a line, the way out below it', async (t) => {
  const topic = {
    publishing: [{ text: 'messages are taken' }],
    subscriptions: { s: { reasons: [{ text: 'no consumer is connected', wayOut: 'connect one' }] } },
    ledger: { reasons: [{ text: 'ledger 7 has all its copies' }] },
  };
  t.equal(
    explanationText(topic),
    'publishing: messages are taken\nsubscription s: no consumer is connected\n  -> connect one\nstorage: ledger 7 has all its copies',
  );
  const replication = { b: { backlog: 7, oldestAgeMs: 9500, reasons: [{ text: 'down' }] }, c: { backlog: 0, reasons: [{ text: 'fine' }] } };
  t.equal(explanationText({ replication }), 'replication to b (backlog 7, 9 s behind): down\nreplication to c: fine');
  t.equal(explanationText({ reasons: [{ text: 'a' }] }), 'a');
  t.equal(explanationText({ partitions: { p0: { reasons: [{ text: 'a' }] }, p1: { reasons: [{ text: 'b' }] } } }), 'p0:\na\np1:\nb');
});
