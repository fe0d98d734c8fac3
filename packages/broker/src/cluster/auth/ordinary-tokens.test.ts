import { createHmac, generateKeyPairSync, sign } from 'node:crypto';
import { recentValues } from '@daybook/runtime/internal';
import { jwtVerify } from 'jose';
import t from 'tap';
import { readOrdinaryToken, type VerifiedSignatures } from './ordinary-tokens.ts';

const secret = Buffer.alloc(64, 'secret');
const other = Buffer.alloc(64, 'other');
const algorithms = ['HS256', 'HS384', 'HS512'];
const keys = [
  { key: other, algorithms: ['HS256'], id: 'other' },
  { key: secret, algorithms, id: 'secret' },
];
const nowS = 1_800_000_000;
const part = (value: unknown) => (Buffer.isBuffer(value) ? value : Buffer.from(JSON.stringify(value))).toString('base64url');

function signed(header: unknown, claims: unknown, key = secret, hash = 'sha256'): string {
  const text = `${part(header)}.${part(claims)}`;
  return `${text}.${createHmac(hash, key).update(text).digest('base64url')}`;
}

t.test('an ordinary token → its claims, and the key that has signed it', async (t) => {
  const claims = { sub: 'zoë', iat: nowS, nbf: nowS, exp: nowS + 1 };
  for (const alg of algorithms)
    t.same(readOrdinaryToken(signed({ alg, typ: 'JWT' }, claims, secret, `sha${alg.slice(2)}`), keys, nowS * 1000), {
      payload: claims,
      keyId: 'secret',
    });
  t.equal(readOrdinaryToken(signed({ alg: 'HS256' }, claims, other), keys, nowS * 1000)?.keyId, 'other');
  t.equal(readOrdinaryToken(signed({ alg: 'HS512' }, claims, other, 'sha512'), keys, nowS * 1000), undefined, "not one of the key's algorithms");
});

t.test('a token that jose refuses → never accepted', async (t) => {
  const header = { alg: 'HS256' };
  const good = signed(header, { sub: 'a' });
  const badClaims = [{ exp: nowS }, { exp: '9999999999' }, { exp: null }, { nbf: nowS + 1 }, { nbf: null }, { iat: 'now' }, [], null, 'text'];
  const badHeaders = [{ alg: 'none' }, { alg: 'RS256' }, { alg: ['HS256'] }, { alg: 'HS384' }, {}, null, { ...header, crit: ['x'], x: 1 }];
  const tokens = [
    ...badClaims.map((claims) => signed(header, claims)),
    ...badHeaders.map((one) => signed(one, { sub: 'a' })),
    signed(header, { sub: 'a' }, Buffer.alloc(64, 'unknown')),
    signed({ ...header, b64: false, crit: ['b64'] }, { sub: 'a' }),
    signed(header, Buffer.from('{"sub":"\xff"}', 'latin1')),
    good.replace(part({ sub: 'a' }), part({ sub: 'b' })),
    ...['', good.slice(0, -4), good.replace(/[^.]*$/, ''), `${good}.x`, `${good}AAAA`],
  ];
  for (const token of tokens) {
    await t.rejects(jwtVerify(token, secret, { currentDate: new Date(nowS * 1000) }));
    t.equal(readOrdinaryToken(token, keys, nowS * 1000), undefined, token);
  }
});

t.test('ES256 → verified once, and accepted only while it is current and its key is there', async (t) => {
  const [own, foreign] = [0, 1].map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }));
  const text = `${part({ alg: 'ES256' })}.${part({ sub: 'a', exp: nowS + 1 })}`;
  const token = `${text}.${part(sign('sha256', Buffer.from(text), { key: own.privateKey, dsaEncoding: 'ieee-p1363' }))}`;
  let usesCount = 0;
  const key = {
    algorithms: ['ES256'],
    get key() {
      usesCount++;
      return own.publicKey;
    },
  };
  const verified: VerifiedSignatures = recentValues(10);
  const read = (given: string, some = [key], atS = nowS) => readOrdinaryToken(given, some, atS * 1000, verified)?.payload.sub;
  t.same([read(token), read(token), usesCount], ['a', 'a', 1]);
  t.equal(read(token, [key], nowS + 1), undefined, 'expired');
  t.equal(read(token, [{ algorithms: ['ES256'], key: foreign.publicKey }]), undefined, 'another key');
  const forged = [token.slice(0, -4), `${token}AAAA`, `${text}.${part(Buffer.alloc(64))}`, token.replace(/\.[^.]*/, `.${part({ sub: 'b' })}`)];
  for (const one of forged) t.equal(read(one), undefined, one);
});
