import { parseTopicName, type TopicName } from '@daybook/proto';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import { type CallRequest, dispatch } from '../../common/contract/calls.ts';
import type { GroupCalls } from '../../common/contract/consumer-groups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { GroupController, type GroupControllerParts } from './group-controller.ts';

export interface ConsumerGroupsParts extends GroupControllerParts {
  readonly cluster: ClusterCalls;
}

/** Routes calls to the controller of a topic's consumer groups, and keeps the controllers of this broker. */
export class ClusterConsumerGroups {
  readonly #parts: ConsumerGroupsParts;
  readonly #controllers = new Map<string, GroupController>();

  constructor(parts: ConsumerGroupsParts) {
    this.#parts = parts;
    parts.stop.addEventListener('abort', () => {
      for (const controller of this.#controllers.values()) controller.end();
    });
  }

  /** The size of the topic's largest group of stream consumers. 0 unless this broker is its controller. */
  consumersCount(topic: TopicName): number {
    return this.#controllers.get(topic.full)?.consumersCount ?? 0;
  }

  /** Runs at the controller, which is the owner of the topic's name. */
  call<N extends keyof GroupCalls>(topic: TopicName, name: N, body: Parameters<GroupCalls[N]>[0]): ReturnType<GroupCalls[N]> {
    return this.#parts.cluster.at({ name: topic }).call('group', name, body as never) as ReturnType<GroupCalls[N]>;
  }

  async serve({ topic, name, body }: CallRequest<'group'>): Promise<unknown> {
    const changesMembers = name === 'join' || ('isFinal' in body && body.isFinal === true);
    const controller = changesMembers ? await this.#controllerOf(parseTopicName(topic)) : this.#controllers.get(topic);
    return controller === undefined ? { is: 'lost' } : dispatch(controller, { name, body });
  }

  async #controllerOf(name: TopicName): Promise<GroupController> {
    const { broker, stop } = this.#parts;
    const { isSelf, brokerId } = await broker.owner(name);
    if (!isSelf) throw topicErrors.OWNED_ELSEWHERE(name.full, brokerId);
    if (stop.aborted) throw topicErrors.UNAVAILABLE(name.full, 'this broker is shutting down');
    const running = this.#controllers.get(name.full);
    if (running !== undefined) return running;
    const controller = new GroupController(this.#parts, name);
    this.#controllers.set(name.full, controller);
    controller.ended.addEventListener('abort', () => this.#controllers.delete(name.full));
    return controller;
  }
}
