import * as fc from 'fast-check';
import t from 'tap';
import type { EntryId, LedgerId } from './ids.ts';
import { decodeMessageIdText, messageIdText } from './message-id.ts';
import { scanMessageId } from './message-id-scan.ts';

const scan = (text: string) => scanMessageId(Buffer.from(`"${text}"`), 1, text.length + 1);

t.test('scan of a message id: what messageIdText writes → the same numbers', async (t) => {
  const id = { ledgerId: (2 ** 48) as LedgerId, entryId: 300 as EntryId, partition: 7, batchIndex: 200, batchSize: 1000 };
  t.same(scan(messageIdText(id.ledgerId, id.entryId, 7, 200, 1000)), id);
  t.same(scan('CDsQADAA'), { ledgerId: 59, entryId: 0, partition: -1, batchIndex: -1, batchSize: 0 });
  t.same(['', 'CDsQAA==', 'CDsQADA=', 'CDsQADAAAA==', 'CDsQADA*'].map(scan), Array(5).fill(undefined));
});

t.test('scan of a message id: any bytes → undefined, or what the decoder reads', async (t) => {
  const value = fc.array(fc.constantFrom(0, 1, 0x7f, 0x80, 0xff), { minLength: 1, maxLength: 6 });
  let scannedCount = 0;
  const check = fc.property(fc.tuple(value, value, value), ([ledger, entry, index]) => {
    const text = Buffer.from([0x08, ...ledger, 0x10, ...entry, 0x20, ...index, 0x30, 5]).toString('base64');
    const scanned = scan(text);
    if (scanned === undefined) return true;
    scannedCount++;
    const { ledgerId, entryId, batchIndex } = decodeMessageIdText(text);
    return Number(ledgerId) === scanned.ledgerId && Number(entryId) === scanned.entryId && batchIndex === scanned.batchIndex;
  });
  await fc.assert(check, { numRuns: 20_000, seed: 1 });
  t.ok(scannedCount > 20);
});
