import type { JWTPayload } from 'jose';
import t from 'tap';
import type { BrokerConfig } from '../../common/config/config.ts';
import { frontEndUnderTest, rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { tokenOf, withTokens } from '../../front-ends/shared/testing/tokens.ts';

/** The claims of a token of `root`, or no token. */
type Client = [claims: JWTPayload | undefined, getsInWithout: boolean, getsInWith: boolean];

const nowS = Math.floor(Date.now() / 1000);

const rows: { setting: Partial<BrokerConfig>; others?: Partial<BrokerConfig>; clients: Client[] }[] = [
  {
    setting: { tokenAuthClaim: 'role' },
    clients: [
      [{}, true, false],
      [{ role: 'alice' }, true, false],
      [{ sub: 'alice', role: 'root' }, false, true],
    ],
  },
  {
    setting: { tokenAudienceClaim: 'cluster' },
    others: { tokenAudience: 'here' },
    clients: [
      [{ aud: 'here' }, true, false],
      [{ aud: 'here', cluster: 'there' }, true, false],
      [{ aud: 'there', cluster: ['there', 'here'] }, false, true],
    ],
  },
  {
    setting: { tokenAudience: 'here' },
    clients: [
      [{}, true, false],
      [{ aud: 'here' }, false, true],
      [{ aud: 'there' }, false, false],
    ],
  },
  {
    setting: { tokenAllowedClockSkewSeconds: 1200 },
    clients: [
      [{ exp: nowS - 600 }, false, true],
      [{ exp: nowS - 1800 }, false, false],
    ],
  },
  {
    setting: { superUserRoles: ['alice'] },
    clients: [
      [{}, true, false],
      [{ sub: 'alice' }, false, true],
    ],
  },
  {
    setting: { authorizationEnabled: false },
    clients: [
      [{ sub: 'alice' }, false, true],
      [undefined, false, false],
    ],
  },
  { setting: { anonymousUserRole: 'root' }, clients: [[undefined, false, true]] },
];

for (const { setting, others, clients } of rows)
  t.test(`the setting ${Object.keys(setting)} → decides who may list the tenants`, async (t) => {
    const without = await frontEndUnderTest(t, { config: { ...withTokens, ...others } });
    const withIt = await frontEndUnderTest(t, { config: { ...withTokens, ...others, ...setting } });
    for (const [claims, ...getsIn] of clients) {
      const headers = claims === undefined ? {} : { authorization: `Bearer ${await tokenOf('root', claims)}` };
      const responses = await Promise.all([without, withIt].map(({ base }) => rest(base, 'GET', '/admin/v2/tenants', undefined, { headers })));
      t.strictSame(
        responses.map(({ status }) => status),
        getsIn.map((does) => (does ? 200 : 401)),
        JSON.stringify(claims ?? 'no token'),
      );
    }
  });
