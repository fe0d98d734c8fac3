import type { Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { Topic } from '../topics.ts';

/** Each tenant's second topic, for lists and patterns. It is plain, because it is created when it is first used. */
export class SideTopics {
  readonly #byTenant: Record<Tenant, Topic>;

  constructor(world: World) {
    const topicOf = (tenant: Tenant): Topic => Object.assign(new Topic(world, tenant, 'refunds'), { shape: 'plain' });
    this.#byTenant = { acme: topicOf('acme'), beta: topicOf('beta') };
  }

  of(tenant: Tenant): Topic {
    return this.#byTenant[tenant];
  }
}
