import { Refused } from '../../../shared/error-mapping.ts';
import { does, type JsonSchema, names, object, objectWith, query, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';

const idLengthMax = 256;
/** Until then no token can be good. */
const neverS = 253_402_300_799;

const signInSchema: JsonSchema = objectWith(
  {
    issuer: text,
    clientId: text,
    clientSecret: text,
    commandClientId: text,
    scopes: names,
    areScopesNamed: { type: 'boolean' },
    audiences: names,
    roleClaim: text,
  },
  { missing: ['clientSecret', 'commandClientId', 'areScopesNamed'] },
);

/** Where to get a token, and which tokens are refused before they expire: on all brokers, and on connections that are open. */
export function addTokenRoutes(routes: Routes, { broker: { gate, revocationCopies } }: RouteContext): void {
  routes.add(
    'GET',
    '/admin/v2/tokens/sign-in',
    'anybody',
    tells('Returns the OpenID Connect issuer, client id and scopes for signing in', signInSchema),
    () => {
      if (gate.signIn === undefined) throw new Refused(404, 'Sign-in is disabled: the broker has no openIDClientId');
      return gate.signIn;
    },
  );
  routes
    .at('/admin/v2/tokens/revoked', 'superuser')
    .get('', tells('Lists revoked token ids with their expiry, in Unix seconds', object('seconds by id')), () => gate.revokedTokens.list())
    .put(
      '/:id',
      does('Revokes a token', {
        querystring: query({ expires: { type: 'string', description: "the token's expiry, in Unix seconds" } }),
      }),
      async (call) => {
        const id = call.parameter('id');
        const expiresAtS = Number(call.query.expires ?? neverS);
        if (id === '' || id.length > idLengthMax) throw new Refused(400, `The id of a token has 1 to ${idLengthMax} characters`);
        if (!Number.isSafeInteger(expiresAtS) || expiresAtS < 0) throw new Refused(400, 'expires must be a whole number of seconds since 1970');
        await gate.revokedTokens.add(id, expiresAtS);
        await revocationCopies.update();
      },
    );
}
