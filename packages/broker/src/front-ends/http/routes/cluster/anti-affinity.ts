import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { namespacePath } from '../../call.ts';
import { doesIfMatch, type JsonSchema, names, query, type Routes, tells, text } from '../../route.ts';
import type { RouteContext } from '../base/route-context.ts';
import { changeNamespacePolicies } from '../base/versions.ts';

const one = `${namespacePath}/antiAffinity`;
const field = 'antiAffinityGroup';
const bareName: JsonSchema = { description: 'the name of the group, with or without quotes', contentMediaType: 'text/plain' };

/** Namespaces that should not share a broker. Pulsar's tools send a group's name without quotes, though they call it JSON, and want it back as it was. */
export function addAntiAffinity(routes: Routes, context: RouteContext): void {
  const { directory } = context.broker;
  const members = async (call: Call) => {
    const tenant = call.query.tenant ?? call.query.property;
    if ((await directory.cluster(call.parameter('cluster'))) === undefined) {
      throw new Refused(412, `Cluster ${call.parameter('cluster')} does not exist.`);
    }
    const found = [...((await directory.antiAffinityGroups()).get(call.parameter('group'))?.keys() ?? [])];
    return found.filter((name) => tenant === undefined || name.startsWith(`${tenant}/`));
  };
  // pulsar-admin calls the tenant a property.
  const querystring = query({ tenant: text, property: text });
  routes
    .add(
      'POST',
      one,
      'superuser',
      doesIfMatch("Sets a namespace's anti-affinity group, whose members should not share a broker", { body: bareName }),
      async (call) => {
        const name = call.json<string>() ?? undefined;
        if (name === undefined) throw new Refused(412, "antiAffinityGroup can't be empty");
        await changeNamespacePolicies(context, call, (before) => ({ ...before, [field]: name }));
      },
    )
    .add(
      'GET',
      '/admin/v2/namespaces/:cluster/antiAffinity/:group',
      'superuser',
      tells('Lists the namespaces of an anti-affinity group, optionally for one tenant', names, { querystring }),
      members,
    );
}
