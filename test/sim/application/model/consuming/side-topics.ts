import type { Tenant } from '../../program.js';
import type { World } from '../../world.js';
import { Topic } from '../topics.js';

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
