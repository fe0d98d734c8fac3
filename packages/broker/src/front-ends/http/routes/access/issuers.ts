import { isIssuerName, issuerPem, issuersMax } from '../../../../cluster/auth/tenant-issuers.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { does, type JsonSchema, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { requireTenant } from '../base/route-context.ts';

const keySchema: JsonSchema = {
  type: 'object',
  properties: { publicKey: { type: 'string', maxLength: 4096 } },
  required: ['publicKey'],
  description: 'the body must be {"publicKey": PEM}',
};

/** The keys that sign user tokens for one tenant. */
export function addIssuerRoutes(routes: Routes, { broker }: RouteContext): void {
  const { directory, revocationCopies } = broker;
  const listing = tells("Returns the public keys of a tenant's token issuers, by name", { type: 'object', additionalProperties: text });
  routes
    .at('/admin/v2/tenants/:tenant/issuers', 'tenant admin')
    .get('', listing, async (call) => (await requireTenant(broker, call)).issuers ?? {})
    .put('/:issuer', does('Adds an issuer of user tokens to a tenant', { body: keySchema }), async (call) => {
      const name = call.parameter('issuer');
      if (!isIssuerName(name)) throw new Refused(400, "An issuer's name has 1 to 64 letters, digits, - or _");
      const pem = pemOf(call.json<{ publicKey: string }>()?.publicKey ?? '');
      await directory.updateIssuers(call.tenant(), (issuers) => {
        if (Object.hasOwn(issuers, name) && issuers[name] !== pem) throw new Refused(409, `The issuer ${name} exists with another key`);
        const all = { ...issuers, [name]: pem };
        if (Object.keys(all).length > issuersMax) throw new Refused(412, `A tenant may have at most ${issuersMax} issuers`);
        return all;
      });
    })
    .delete('/:issuer', does('Removes an issuer, and disconnects the users of its tokens'), async (call) => {
      const name = call.parameter('issuer');
      if (Object.hasOwn((await directory.tenant(call.tenant()))?.issuers ?? {}, name)) await revocationCopies.announce(call.tenant());
      await directory.updateIssuers(call.tenant(), (issuers) => {
        if (!Object.hasOwn(issuers, name)) throw new Refused(404, 'Issuer does not exist');
        return Object.fromEntries(Object.entries(issuers).filter(([other]) => other !== name));
      });
      await revocationCopies.update(call.tenant());
    });
}

function pemOf(given: string): string {
  try {
    return issuerPem(given);
  } catch (error) {
    throw error instanceof RangeError ? new Refused(400, error.message) : error;
  }
}
