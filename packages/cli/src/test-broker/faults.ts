import { type BrokerApi, type ConsumerSession, type Delivery, type ProducerSession, type Topic, topicErrors } from '@daybook/broker';
import { parseTopicName, partitionedTopicOf } from '@daybook/proto';
import { cliErrors } from '../common/errors.ts';
import type { Fault, FaultOptions } from './test-daybook.ts';

const faultKinds: readonly Fault[] = ['publish', 'broker', 'delivery'];

interface Armed {
  readonly fault: Fault;
  readonly topic: string | undefined;
  left: number;
}

/** What is to go wrong, once it comes to it. Stands between the front end and the topics. */
export class Faults {
  #armed: Armed[] = [];
  readonly #die: () => void;
  /** Messages that went out to consumers: they may have something to say to that. */
  deliveredCount = 0;

  constructor(die: () => void) {
    this.#die = die;
  }

  arm(fault: Fault, { times = 1, topic }: FaultOptions): void {
    if (!faultKinds.includes(fault)) throw cliErrors.USAGE(`failNext('${fault}') is unknown: expected one of ${faultKinds.join(', ')}`);
    if (!Number.isInteger(times) || times < 1) throw cliErrors.USAGE(`times: ${times} is invalid: expected 1 or more`);
    this.#armed.push({ fault, topic: topic === undefined ? undefined : parseTopicName(topic).full, left: times });
  }

  /** The broker as its front end sees it. */
  between(broker: BrokerApi): BrokerApi {
    const load: BrokerApi['topics']['load'] = async (...given) => this.#withFaults(await broker.topics.load(...given));
    return withOwn(broker, { topics: withOwn(broker.topics, { load }) });
  }

  #withFaults(topic: Topic): Topic {
    return withOwn(topic, {
      addProducer: async (options, session) => {
        const producer = await topic.addProducer(options, this.#answering(topic, session));
        return withOwn(producer, {
          publish: (entry, facts) => {
            if (this.#takes('publish', topic)) throw topicErrors.UNAVAILABLE(topic.name.full, "failure injected by failNext('publish')");
            producer.publish(entry, facts);
          },
        });
      },
      subscribe: (options, session) => topic.subscribe(options, this.#delivering(topic, session)),
    });
  }

  #answering(topic: Topic, session: ProducerSession): ProducerSession {
    return withOwn(session, {
      published: (first, count, original) => {
        if (this.#takes('broker', topic)) this.#die();
        else session.published(first, count, original);
      },
    });
  }

  #delivering(topic: Topic, session: ConsumerSession): ConsumerSession {
    return withOwn(session, {
      deliver: (deliveries) => {
        this.deliveredCount += deliveries.length;
        const again = (delivery: Delivery) => withOwn(delivery, { redeliveryCount: delivery.redeliveryCount + 1 });
        session.deliver(deliveries.flatMap((delivery) => (this.#takes('delivery', topic) ? [delivery, again(delivery)] : delivery)));
      },
    });
  }

  #takes(fault: Fault, { name }: Topic): boolean {
    const names = [undefined, name.full, partitionedTopicOf(name).full];
    const armed = this.#armed.find((one) => one.fault === fault && names.includes(one.topic));
    if (armed === undefined) return false;
    armed.left--;
    if (armed.left === 0) this.#armed = this.#armed.filter((one) => one !== armed);
    return true;
  }
}

/** The same object, but for what is given. */
export function withOwn<T extends object>(target: T, own: Partial<T>): T {
  return new Proxy(target, {
    get: (_, key) => {
      if (Object.hasOwn(own, key)) return own[key as keyof T];
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
