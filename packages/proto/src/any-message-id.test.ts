import t from 'tap';
import { anyMessageIdText, parseAnyMessageId } from './any-message-id.ts';
import { earliestMessageId, encodeMessageIdText, latestMessageId, messageIdOf } from './message-id.ts';

t.test('parseAnyMessageId: every printed form → the same message', async (t) => {
  const batched = encodeMessageIdText(messageIdOf(7n, 5n, { partition: 3, batchIndex: 2, batchSize: 4 }));
  const forms = {
    '7:5': ['CAcQBTAA', '7:5', '7:5:-1', '7:5:3:-1', ' "CAcQBTAA"\n'],
    '7:5:2': [batched, batched.replace(/=+$/, ''), '7:5:2', '7:5:3:2', '7:5:-1:2'],
  };
  for (const [expected, texts] of Object.entries(forms)) for (const text of texts) t.equal(anyMessageIdText(parseAnyMessageId(text)), expected, text);
});

t.test('parseAnyMessageId: anything else → undefined', async (t) => {
  const ends = [earliestMessageId, latestMessageId].map(encodeMessageIdText);
  for (const text of ['', '7', '1234', '7:', '7:-1', '-1:-1:0', '7:5:-2', '7:5:1:2:3', '9999999999999999:0', 'latest', 'orders', ...ends])
    t.equal(parseAnyMessageId(text), undefined, text);
});
