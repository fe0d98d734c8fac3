import * as fc from 'fast-check';
import t from 'tap';
import { Malformed } from './errors.ts';
import { MessageFormat } from './message-format.ts';
import { hex } from './testing/fixtures.ts';

interface Ledger {
  quorumSize: number;
  ensembleSize: number;
  length: number;
  state: string;
  segment: { ensembleMember: string[]; firstEntryId: number }[];
  customMetadata: never[];
  password?: Uint8Array;
  cToken?: bigint;
}
const format = new MessageFormat<Ledger>('records', 'LedgerMetadataFormat');
const ledger: Ledger = { quorumSize: 2, ensembleSize: 3, length: 0, state: 'OPEN', segment: [], customMetadata: [] };

t.test('message format: text as people and other programs write it -> the fields', async (t) => {
  const text = `# a comment
    quorumSize: 2; ensembleSize: 3, length: 0 state: OPEN
    segment { ensembleMember: "a:1" ensembleMember: 'b' ":2" firstEntryId: 0 } segment < firstEntryId: 7 >
    password: "\\x41\\101\\n\\"ü" # the end`;
  t.match(format.parse(text), {
    quorumSize: 2,
    segment: [
      { ensembleMember: ['a:1', 'b:2'], firstEntryId: 0 },
      { ensembleMember: { length: 0 }, firstEntryId: 7 },
    ],
    password: Buffer.from('AA\n"ü'),
  });
});

t.test('message format: broken text -> Malformed', async (t) => {
  const good = format.print(ledger);
  format.parse(good);
  for (const bad of [
    'a',
    'ctime',
    'ctime:',
    'password: "x',
    'ctime 1',
    '{',
    'segment {',
    'segment { firstEntryId: 1',
    '}',
    'ctime: }',
    '5: 1',
    'password: "\\q"',
  ])
    t.throws(() => format.parse(`${good}${bad}`), Malformed, bad);
  t.throws(() => format.parse(`${'#'.repeat(50_000)}\n\u0001`), Malformed, 'comment signs do not multiply the work');
});

t.test('message format: any bytes -> printed in plain ASCII under the names of the schema, and read the same', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (password) => {
      const text = format.print({ ...ledger, password });
      return (
        /^[\x20-\x7e\n]*$/.test(text) && text.includes('\nensembleSize: 3\n') && Buffer.from(password).equals(format.parse(text).password as Buffer)
      );
    }),
  );
});

t.test('message format: numbers of 64 bits -> bigint where the schema says so, refused beyond 2^53 elsewhere', async (t) => {
  await fc.assert(
    fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), fc.maxSafeInteger(), (cToken, length) => {
      const read = format.decode(format.encode({ ...ledger, cToken, length }));
      return read.cToken === cToken && read.length === length && format.parse(format.print(read)).cToken === cToken;
    }),
  );
  const [large, small] = [2n ** 53n, -(2n ** 53n)].map((length) => format.encode({ ...ledger, length: length as unknown as number }));
  t.throws(() => format.decode(large as Buffer), Malformed);
  t.throws(() => format.decode(small as Buffer), Malformed);
});

t.test('message format: fields of a later version -> kept, also inside; a known field with a value it cannot have -> Malformed', async (t) => {
  const bytes = format.encode({ ...ledger, segment: [{ ensembleMember: [], firstEntryId: 0 }] });
  const later = hex('fa3f020102');
  const inside = Buffer.concat([bytes.subarray(0, -4), hex('32071000'), later, later]);
  const read = format.decode(inside);
  t.match(read, { unknown: new Uint8Array(later), segment: [{ unknown: new Uint8Array(later) }] });
  t.same(format.encode(read), inside);
  t.throws(() => format.decode(Buffer.concat([bytes, hex('3809')])), Malformed, 'a digest type of a later version');
  t.throws(() => format.decode(Buffer.concat([bytes, hex('42')])), Malformed, 'cut off');
});
