import { generateKeyPairSync } from 'node:crypto';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import {
  decodeText,
  keyText,
  normalizePem,
  parseProperties,
  parseRelaxedJson,
  parseToken,
  printable,
  readInputFile,
  readLines,
  strictJson,
} from './index.ts';

function saved(text: string): Buffer[] {
  return ['\n', '\r\n', '\r']
    .map((end) => `\ufeff${text.replaceAll('\n', end)}`)
    .flatMap((one) => [Buffer.from(one.slice(1)), Buffer.from(one), Buffer.from(one, 'utf16le'), Buffer.from(one, 'utf16le').swap16()]);
}

async function linesOf(bytes: Buffer, chunkBytes: number): Promise<Buffer[]> {
  const chunks: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) chunks.push(bytes.subarray(at, at + chunkBytes));
  return await Readable.from(readLines(Readable.from(chunks), 'input')).toArray();
}

t.test('JSON reads the same in every encoding, with comments and trailing commas', async (t) => {
  for (const bytes of saved('# one\n{ // two\n"a": "é // #,]", /* three */ "b": [1,],\n}\n'))
    t.strictSame(parseRelaxedJson(bytes, 'f'), { a: 'é // #,]', b: [1] });
  t.equal(strictJson('9223372036854775807', 'f'), '9223372036854775807');
});

t.test('JSON errors name the source, line and cause', async (t) => {
  const cases = [
    ['{\n"a": 1\n"b": 2}', /^f, line 3: .*comma is missing/],
    ["{\n'a': 1}", /line 2: .*double quotes/],
    ['{"a": "C:\\data"}', /backslash/],
    ['{"a": 1', /ends too early/],
    ['{\n"a": "é"}', /line 2: .*not UTF-8/],
    ['{\n"a":\xc2\xa01}', /line 2: .*invisible character U\+00A0/],
    ['```json\n{}\n```', /line 1: .*code fence/],
  ] as const;
  for (const [text, message] of cases) t.throws(() => parseRelaxedJson(Buffer.from(text, 'latin1'), 'f'), { message });
});

t.test('other encodings, invalid bytes and compressed input are refused, and never altered', async (t) => {
  const hex = ['7b007d00', '007b007d', 'fffe00007b000000', 'fffe7b0000d8', 'fffe7b007d', '636166e9', 'c3'];
  for (const bytes of [...hex.map((one) => Buffer.from(one, 'hex')), gzipSync('a\n')])
    t.throws(() => decodeText(bytes, 'f'), { message: /^f, line 1: it is not UTF-8 text/ }, bytes.toString('hex'));
  t.equal(decodeText(Buffer.from('a\ufffd'), 'f'), 'a\ufffd');
});

t.test('a key file has the same text in every release', async (t) => {
  const text = ' sécret-0123456789\r\n';
  const littleEndian = [text, `\ufeff${text}`].map((one) => Buffer.from(one, 'utf16le'));
  for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`), ...littleEndian, ...littleEndian.map((one) => Buffer.from(one).swap16())])
    t.equal(keyText(bytes), text);
  for (const hex of ['636166e9', 'fffe000061000000', 'fffe610062', '1f8b0800']) t.equal(keyText(Buffer.from(hex, 'hex')), undefined, hex);
});

t.test('properties', async (t) => {
  for (const bytes of saved('# c\\\n a = 1 # note\nb: x,\\\n  y\nc="p # q"\nd=zk\\://h#\\u00e9\ne=\na=2\n')) {
    const found = parseProperties(decodeText(bytes, 'f'), 'f').map(({ name, value, line }) => `${line} ${name}=${value}`);
    t.same(found, ['8 a=2', '3 b=x,y', '5 c=p # q', '6 d=zk://h#é', '7 e=']);
  }
  t.throws(() => parseProperties('a=1\nstray words', 'f'), /f, line 2/);
});

t.test('tokens and PEM survive copy and paste', async (t) => {
  for (const text of ['"eyJa.bc.de"', '# mine\r\nBearer eyJa.b\r\n  c.de\r\n']) t.equal(parseToken(text, 'f'), 'eyJa.bc.de');
  t.equal(parseToken('# a static token\n', 'f'), '# a static token');
  t.throws(() => parseToken('eyJa.b.c\neyJd.e.f', 'f'), /line 2: expected one token/);
  const pem = String(generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' }));
  for (const end of [' ', '\r\n   ', '\n\n', '\\n']) t.equal(normalizePem(`title\n${pem.replaceAll('\n', end)}`, 'f'), pem);
  t.equal(normalizePem(`${pem.replaceAll(/^-/gm, '# -')}${pem}`, 'f'), pem, 'a block that is commented out stays out');
  t.throws(() => normalizePem(`\n${pem.slice(0, 90)}`, 'f'), /line 2: .*no END line/);
});

t.test('lines do not depend on chunk boundaries, and keep their bytes', async (t) => {
  for (const size of [1, 3, 1000]) {
    for (const bytes of saved('first line\n\n 😀 \nlast')) t.same((await linesOf(bytes, size)).map(String), ['first line', '', ' 😀 ', 'last']);
    t.same(await linesOf(Buffer.from('e90d800aefbbbf0a', 'hex'), size), [Buffer.from('e90d80', 'hex'), Buffer.from('efbbbf', 'hex')]);
  }
  await t.rejects(linesOf(Buffer.from('fffe610062', 'hex'), 2), /truncated/);
});

t.test('printable escapes what a terminal would interpret', async (t) => {
  t.equal(printable('é\x1b[2J\n\x9b\u202e'), 'é\\u001b[2J\\n\\u009b\\u202e');
});

t.test('input beyond a limit is refused by name', async (t) => {
  t.throws(() => readInputFile('/dev/zero'), /\/dev\/zero: it is too large: the limit is 4194304 bytes/);
  const nested = (depth) => '['.repeat(depth) + ']'.repeat(depth);
  t.equal(strictJson(nested(500), 'f'), nested(500));
  t.throws(() => strictJson(nested(501), 'f'), /nested more than 500 deep/);
  t.throws(() => strictJson(`[${'0,'.repeat(500_000)}0]`, 'f'), /more than 500000 values/);
  t.equal(parseRelaxedJson(`"${'[,\\"'.repeat(500_000)}"`, 'f').length, 1_500_000);
});

// In quadratic time each of these would take longer than the file's time limit.
t.test('repetitive input is read in linear time', async (t) => {
  for (const part of ['/* ', '\\"']) t.throws(() => strictJson(part.repeat(1_000_000), 'f'), /invalid JSON/);
  t.throws(() => strictJson('{} /* unterminated', 'f'), /invalid JSON/);
  t.equal(parseToken(`${'\n'.repeat(2_000_000)}x`, 'f'), 'x');
  t.throws(() => normalizePem('x'.repeat(2_000_000), 'f'), /no -----BEGIN line/);
  t.equal(parseProperties(`a=${'b\\\n'.repeat(1_000_000)}`, 'f')[0].value.length, 1_000_000);
});
