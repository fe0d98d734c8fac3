import { TestClient } from '@daybook/broker/front-end/testing';
import type { Consumer, Producer, Reader, SendOptions, TableView } from '@daybook/client';
import type { TwoBrokers } from './cluster.ts';
import { type Message, Model } from './model.ts';
import type { Change, Program, Publish, Shape, Step } from './program.ts';
import { messageOf, Receiver } from './receiver.ts';
import { dayMs, eventually, letFramesArrive, Subject } from './subject.ts';

type StepOf<Op extends Step['op']> = Step & { readonly op: Op };

export interface Failure {
  /** The text before the first colon names the kind of failure. */
  readonly reason: string;
  /** Up to the step that failed. */
  readonly program: Program;
}

/** Runs a program against a topic and the model. Undefined if they agree. */
export async function run(cluster: TwoBrokers, shape: Shape, program: Program): Promise<Failure | undefined> {
  const subject = new Subject(cluster, shape);
  const interpreter = new Interpreter(cluster, subject, program);
  let count = 0;
  try {
    await subject.create(program);
    await interpreter.begin();
    for (const step of program.steps) {
      count++;
      await interpreter.apply(step);
    }
    await interpreter.finish();
    const [error] = cluster.brokers.flatMap(({ errors }) => errors.splice(0));
    if (error !== undefined) throw new Error(`a broker has logged an error: ${error.text}`, { cause: error.fields });
    await subject.delete();
    return undefined;
  } catch (error) {
    if (process.env.SHAPES_TRACE) console.log(error, JSON.stringify(await subject.stats().catch(String)));
    await subject.delete().catch(() => undefined);
    return { reason: (error as Error).message, program: { ...program, steps: program.steps.slice(0, count) } };
  }
}

async function expectRefusal(what: string, request: Promise<unknown>): Promise<void> {
  const isRefused = await request.then(
    () => false,
    ({ status }: { status?: number }) => status !== 404,
  );
  if (!isRefused) throw new Error(`not refused: ${what}`);
}

class Interpreter {
  readonly #cluster: TwoBrokers;
  readonly #subject: Subject;
  readonly #program: Program;
  readonly #model: Model;
  readonly #consumers = new Map<string, Receiver<Consumer> & { how: StepOf<'connect'> }>();
  readonly #readers: Receiver<Reader>[] = [];
  /** Where each `publish` step began. */
  readonly #places: { readonly index: number; readonly timeMs: number; readonly messageId: string | undefined }[] = [];
  #producer!: Producer;
  #table: TableView<number> | undefined;
  /** They can count as backlog. */
  #abortedCount = 0;
  #hasDeadLetters = false;
  /** False from an unload, kill or conversion until the producer has published again. */
  #isProducerAttached = true;

  constructor(cluster: TwoBrokers, subject: Subject, program: Program) {
    this.#cluster = cluster;
    this.#subject = subject;
    this.#program = program;
    this.#model = new Model(program);
  }

  async begin(): Promise<void> {
    const { client, name } = this.#subject;
    this.#producer = await client.producer(name, { accessMode: this.#program.hasExclusiveProducer ? 'Exclusive' : 'Shared' });
  }

  /** Everything that is left must arrive. */
  async finish(): Promise<void> {
    for (const name of this.#model.subscriptions.keys()) {
      const type = this.#model.messages.some(({ kind }) => kind === 'delayed') ? 'Key_Shared' : 'Exclusive';
      if (!this.#consumers.has(name)) await this.#connect({ op: 'connect', name, type, start: 'latest' });
      await this.apply({ op: 'receive', name, acks: 'each', pick: 0 });
    }
    await this.apply({ op: 'read' });
    await this.apply({ op: 'loadTable' });
    await this.apply({ op: 'loadCompacted' });
  }

  async apply(step: Step): Promise<void> {
    if (process.env.SHAPES_TRACE) console.log(JSON.stringify(step));
    await this.#act(step);
    this.#model.age();
    if (['receive', 'seek', 'skip', 'unsubscribe', 'create', 'connect'].includes(step.op)) await eventually(() => this.#statsFault());
  }

  async #act(step: Step): Promise<unknown> {
    const model = this.#model;
    const subject = this.#subject;
    const { client, name: topic } = subject;
    switch (step.op) {
      case 'publish':
        return model.isTerminated ? undefined : this.#publish(step);
      case 'create':
        if (model.subscriptions.has(step.name)) return expectRefusal('a second creation', subject.rest('PUT', this.#pathOf(step), step.start));
        model.open(step.name, step.start);
        return subject.rest('PUT', this.#pathOf(step), step.start);
      case 'connect':
        return this.#connect(step);
      case 'receive':
        return this.#receive(step);
      case 'disconnect':
        return this.#disconnect(step.name);
      case 'seek':
        return this.#seek(step);
      case 'skip':
        model.subscriptions.get(step.name)?.drop(() => true);
        return model.subscriptions.has(step.name) && subject.rest('POST', `${this.#pathOf(step)}/skip_all`);
      case 'unsubscribe':
        return this.#unsubscribe(step);
      case 'deadLetter':
        return this.#deadLetter(step);
      case 'openReader':
        return this.#readers.push(await this.#reader(step.start));
      case 'read':
        return this.#read();
      case 'openTable':
        this.#table ??= client.tableView<number>(topic);
        return this.#table.ready();
      case 'loadTable':
        return this.#loadTable();
      case 'loadCompacted':
        return this.#loadCompacted();
      case 'compact':
        model.isCompacted = true;
        model.compactedCount = model.messages.length;
        return subject.compact();
      case 'advance':
        return this.#advance();
      case 'fillQuota':
        return this.#fillQuota();
      case 'rivalProducer':
        if (!this.#isProducerAttached || model.isTerminated) return undefined;
        return expectRefusal('a rival', client.producer(topic, { accessMode: this.#program.hasExclusiveProducer ? 'Shared' : 'Exclusive' }).ready());
      case 'terminate':
        return model.isTerminated ? undefined : this.#terminate();
      default:
        return this.#change(step);
    }
  }

  /** Retention also keeps aborted messages. */
  get #isDisposable(): boolean {
    return this.#model.isDisposable && (this.#abortedCount === 0 || this.#program.retention === undefined);
  }

  #pathOf({ name }: { name: string }): string {
    return `${this.#subject.path}/subscription/${name}`;
  }

  async #statsFault(): Promise<string | undefined> {
    const { subscriptions } = await this.#subject.stats();
    const names = Object.keys(subscriptions).filter((name) => subscriptions[name]?.durable && !name.startsWith('__'));
    const expected = [...this.#model.subscriptions.keys()];
    if (`${names.sort()}` !== `${expected.sort()}`) return `wrong subscriptions: [${names}] instead of [${expected}]`;
    for (const [name, { needed, possible, isConnected }] of this.#model.subscriptions) {
      const { backlogMessages: count = 0, consumers = [] } = subscriptions[name] ?? {};
      if (count < needed.size || count > needed.size + possible.size + this.#abortedCount)
        return `wrong backlog: ${name} has ${count} instead of ${needed.size}`;
      if (consumers.length > 0 !== isConnected) return `wrong consumers: ${name} has ${consumers.length}`;
    }
    return undefined;
  }

  async #change(change: Change): Promise<void> {
    const model = this.#model;
    const subject = this.#subject;
    if (model.isTerminated && ['split', 'merge', 'convert'].includes(change.op)) return;
    if (subject.grows(change)) model.growthsCount++;
    const redelivers = subject.redelivers(change);
    this.#isProducerAttached &&= !redelivers && change.op !== 'convert';
    if (redelivers) for (const backlog of model.subscriptions.values()) backlog.allowCopies();
    await subject.change(change);
    await letFramesArrive();
  }

  async #publish({ messages, via, during }: StepOf<'publish'>): Promise<void> {
    const model = this.#model;
    const subject = this.#subject;
    const { clock } = this.#cluster;
    // A transaction fails if its broker does, a REST request is not deduplicated, and new partitions reorder keys.
    const change = during && !subject.grows(during) && (via === undefined || during.op === 'split' || during.op === 'merge') ? during : undefined;
    clock.jump(2);
    const place = { index: model.messages.length, timeMs: clock.wallMs() };
    const numbered = messages.map((message) => ({ ...message, id: via === 'abort' ? -1 : model.publish(message).id }));
    const payloadOf = ({ id, kind }: Publish & { id: number }): string => (kind === 'tombstone' ? '' : `${id}`);
    const dueMs = clock.wallMs() + dayMs / 2;
    const optionsOf = ({ id, key, kind }: Publish & { id: number }): SendOptions => ({
      key,
      properties: { id: `${id}` },
      ...(kind === 'delayed' && { deliverAt: new Date(dueMs) }),
    });
    let messageId: string | undefined;
    const publish = async (): Promise<unknown> => {
      if (via === 'rest' && !this.#program.hasExclusiveProducer) {
        const given = numbered.map((one) => ({ ...optionsOf(one), payload: payloadOf(one), deliverAt: one.kind === 'delayed' ? dueMs : undefined }));
        const { messagePublishResults: results } = await subject.rest<{ messagePublishResults: { errorCode: number }[] }>(
          'POST',
          `/topics/${subject.path}`,
          { messages: given },
        );
        if (results.some(({ errorCode }) => errorCode !== 0)) throw new Error(`a publish has failed: ${JSON.stringify(results)}`);
        return undefined;
      }
      if (via === 'commit' || via === 'abort') {
        const aborted = new Error('aborted');
        const work = subject.client.transaction(async (transaction) => {
          await Promise.all(numbered.map((one) => transaction.send(this.#producer, payloadOf(one), optionsOf(one))));
          if (change !== undefined) await this.#change(change);
          if (via === 'abort') throw aborted;
        });
        if (via === 'abort') this.#abortedCount += numbered.length;
        return work.catch((error: unknown) => (error === aborted ? undefined : Promise.reject(error)));
      }
      const ids: Promise<string>[] = [];
      for (const one of numbered) {
        ids.push(this.#producer.send(payloadOf(one), optionsOf(one)));
        ids.at(-1)?.catch(() => {});
        if (change !== undefined) await new Promise((resolve) => setImmediate(resolve));
      }
      if (change === undefined) messageId = await ids[0];
      await Promise.all(ids);
      this.#isProducerAttached ||= change === undefined;
      return undefined;
    };
    model.age();
    for (const { sources, backlog } of this.#consumers.values()) if (sources.length > 1 || !this.#isProducerAttached) backlog.allowCopies();
    await Promise.all([change && via !== 'commit' && via !== 'abort' && this.#change(change), publish()]);
    this.#places.push({ ...place, messageId });
    clock.jump(2);
  }

  async #terminate(): Promise<void> {
    await this.#publish({ op: 'publish', messages: [{ key: 'last' }] });
    await this.#subject.terminate();
    this.#model.isTerminated = true;
    const outcome = await this.#producer.send('late', { key: 'a' }).catch(String);
    if (!/terminated/i.test(outcome)) throw new Error(`a terminated topic has not refused a message: ${outcome}`);
    await this.#producer.close();
  }

  async #connect(how: StepOf<'connect'>): Promise<void> {
    const { name, type, start, via, isPair } = how;
    const { client, name: topic } = this.#subject;
    await this.#disconnect(name);
    const topics = via === 'pattern' ? { pattern: topic.replace(/ic$/, '.c') } : via === 'list' ? [topic] : topic;
    const consumers: Consumer[] = [];
    while (consumers.length < (isPair && type !== 'Exclusive' ? 2 : 1)) consumers.push(await client.consumer(topics, name, { type, start }));
    const backlog = Object.assign(this.#model.open(name, start), { isOrdered: type !== 'Shared', hasDelays: type.endsWith('Shared') });
    this.#consumers.set(name, Object.assign(new Receiver(this.#model, backlog, consumers), { how }));
    if (consumers.length > 1) backlog.allowCopies();
    if (isPair && type === 'Exclusive') await expectRefusal('a second Exclusive consumer', client.consumer(topics, name, { type, start }).ready());
  }

  async #disconnect(name: string): Promise<void> {
    if (!this.#consumers.has(name)) return;
    await this.#consumers.get(name)?.close();
    this.#consumers.delete(name);
    await eventually(() => this.#statsFault());
  }

  async #receive({ name, acks, pick }: StepOf<'receive'>): Promise<void> {
    let receiver = this.#consumers.get(name);
    if (receiver === undefined) return;
    const isPair = receiver.sources.length > 1;
    const isCumulative = acks === 'cumulative' && !isPair && !receiver.backlog.hasDelays;
    // With copies in flight, it is open which messages are the earlier ones, and which are still unacknowledged.
    if ((isCumulative || acks === 'commit') && receiver.backlog.copies.size > 0) await this.#connect(receiver.how);
    receiver = this.#consumers.get(name) as NonNullable<typeof receiver>;
    await receiver.receive({ acksEach: acks === 'each' || isPair });
    const held = [...receiver.held].filter(([message]) => receiver.backlog.received.has(message));
    // A transaction is refused for a message that has expired.
    const candidates = held.filter(([message]) => acks !== 'commit' || receiver.backlog.needed.has(message));
    const earlier = candidates.slice(0, 1 + (pick % Math.max(1, candidates.length)));
    if (isCumulative) earlier.at(-1)?.[1].ackUpToHere();
    else if (acks === 'commit') await this.#subject.client.transaction((transaction) => earlier.map(([, one]) => transaction.ack(one)));
    if (isCumulative || acks === 'commit') for (const [message] of earlier) receiver.acknowledged(message);
    else if (acks !== undefined)
      for (const [at, [message]] of held.entries()) if (acks !== 'alternate' || (at + pick) % 2 === 0) receiver.acknowledge(message);
    await letFramesArrive();
  }

  async #seek(step: StepOf<'seek'>): Promise<void> {
    const { name, to, pick, via } = step;
    const model = this.#model;
    const subject = this.#subject;
    const backlog = model.subscriptions.get(name);
    if (backlog === undefined) return;
    const end = { index: model.messages.length, timeMs: this.#cluster.clock.wallMs(), messageId: undefined };
    const place = to === 'earliest' ? { ...end, index: 0, timeMs: 0 } : to === 'latest' ? end : (this.#places[pick % this.#places.length] ?? end);
    const receiver = this.#consumers.get(name);
    const consumer = via === 'rest' ? undefined : receiver?.sources[0];
    // On a partitioned topic, a seek to a message moves only its partition.
    const id = to === 'message' && subject.shape !== 'partitioned' && !model.messages[place.index]?.mayBeTrimmed ? place.messageId : undefined;
    // A client that reconnects repeats its last acknowledgements, which must not arrive after the seek.
    if (consumer === undefined && receiver !== undefined) await eventually(() => this.#statsFault()).then(letFramesArrive);
    if (consumer === undefined) await subject.rest('POST', `${this.#pathOf(step)}/resetcursor/${place.timeMs}`);
    else await consumer.seek(to === 'earliest' || to === 'latest' ? to : id === undefined ? new Date(place.timeMs) : { id });
    backlog.reset(model.messages.slice(place.index));
    receiver?.held.clear();
    if (receiver?.sources.length === 2 || !this.#isProducerAttached) backlog.allowCopies();
    await letFramesArrive();
  }

  async #unsubscribe(step: StepOf<'unsubscribe'>): Promise<void> {
    if (!this.#model.subscriptions.has(step.name)) return;
    await eventually(() => this.#statsFault());
    const consumers = this.#consumers.get(step.name)?.sources ?? [];
    const own = step.via === 'rest' ? undefined : consumers[0];
    // After an unload, only one of two consumers may be back yet.
    if (consumers.length > 1 && own !== undefined && !this.#isProducerAttached) return;
    const request = own?.unsubscribe() ?? this.#subject.rest('DELETE', this.#pathOf(step));
    if (consumers.length > (own === undefined ? 0 : 1)) {
      return expectRefusal('deleting a subscription that is in use', request);
    }
    await request;
    this.#consumers.delete(step.name);
    this.#model.subscriptions.delete(step.name);
  }

  /** Fails every message that is due, until it has become a dead letter. */
  async #deadLetter({ name }: { name: string }): Promise<void> {
    const model = this.#model;
    const { client, name: topic } = this.#subject;
    const backlog = model.subscriptions.get(name);
    if (backlog === undefined) return;
    await this.#disconnect(name);
    Object.assign(backlog, { hasDelays: true });
    const missing = new Set(backlog.awaited(model.day));
    const deadLetters = { maxRetries: 1, topic: `${topic}-${this.#cluster.clock.wallMs()}-DLQ` };
    const reader = await client.reader(deadLetters.topic, { startAfter: 'earliest' });
    const consumer = await client.consumer(topic, name, { type: 'Shared', retryDelayMs: 1, retryDelayMaxMs: 1, deadLetters });
    this.#hasDeadLetters = true;
    const failing = consumer.run(() => Promise.reject(new Error('failed')), { onError: () => {} });
    await eventually(async () => {
      for (let letter = await reader.receive({ timeoutMs: 1 }); letter !== undefined; letter = await reader.receive({ timeoutMs: 1 })) {
        const message = messageOf(model, letter);
        if (!missing.delete(message) && !backlog.possible.has(message)) throw new Error(`unexpected dead letter: ${message.id}`);
        backlog.acknowledge(message);
      }
      return missing.size > 0 ? `dead letters have not arrived: ${Array.from(missing, ({ id }) => id)}` : undefined;
    });
    await Promise.all([consumer.close(), reader.close(), failing]);
    await letFramesArrive();
    await eventually(() => this.#statsFault());
  }

  async #reader(start: 'earliest' | 'latest'): Promise<Receiver<Reader>> {
    const reader = await this.#subject.client.reader(this.#subject.name, { startAfter: start });
    return new Receiver(this.#model, this.#model.open(undefined, start), [reader]);
  }

  async #read(): Promise<void> {
    const fresh = await this.#reader('earliest');
    for (const reader of [...this.#readers, fresh]) await reader.receive({ acksEach: false });
    await fresh.close();
    this.#model.readers.delete(fresh.backlog);
  }

  async #loadTable(): Promise<void> {
    const table = this.#subject.client.tableView<number>(this.#subject.name);
    await table.ready();
    const fault = this.#model.tableFault((key) => table.get(key));
    if (fault !== undefined) throw new Error(fault);
    await table.close();
    if (this.#table !== undefined) await eventually(() => this.#model.tableFault((key) => this.#table?.get(key)));
  }

  /** A new subscription that reads compacted. `@daybook/client` has that option only for readers. */
  async #loadCompacted(): Promise<void> {
    const path = `consumer/${this.#subject.path}/compacted?readCompacted=true&subscriptionInitialPosition=Earliest`;
    const socket = await TestClient.open(this.#cluster.brokers[0]?.base as string, path);
    const last = new Map<string, Message>();
    await eventually(() => {
      for (const frame of socket.frames.splice(0).map((text) => JSON.parse(text))) {
        const message = messageOf(this.#model, frame);
        if (message.id > (last.get(message.key)?.id ?? -1)) last.set(message.key, message);
        socket.send({ messageId: frame.messageId });
      }
      const fault = this.#model.tableFault((key) => (last.get(key)?.kind === 'tombstone' ? undefined : last.get(key)?.id), { isSubscription: true });
      return fault && `a compacted subscription is incomplete: ${fault}`;
    });
    socket.send({ type: 'unsubscribe' });
    const { code, reason } = await socket.end(20_000);
    if (code !== 4405) throw new Error(`unsubscribing has failed: ${code} ${reason}`);
  }

  /** A day passes, and then as many minutes as periodic work needs. */
  async #advance(): Promise<void> {
    const model = this.#model;
    const { clock } = this.#cluster;
    await eventually(() => this.#statsFault());
    // Requests in flight time out, which can disconnect clients.
    for (const backlog of model.subscriptions.values()) backlog.allowCopies();
    model.advance();
    model.age();
    clock.jump(dayMs);
    await letFramesArrive();
    await this.#untilTimePasses(61_000, async () => (await this.#statsFault()) ?? (this.#isDisposable ? this.#spaceFault() : undefined));
  }

  async #fillQuota(): Promise<void> {
    const subject = this.#subject;
    if (!this.#isDisposable || this.#hasDeadLetters || this.#readers.length > 0 || this.#table !== undefined) return;
    await subject.rest('PUT', `tenants/${subject.tenant}/quotas`, { maxStoredBytes: 1 });
    await this.#untilTimePasses(2000, () => this.#spaceFault());
    await subject.rest('DELETE', `tenants/${subject.tenant}/quotas`);
    await letFramesArrive();
  }

  async #spaceFault(): Promise<string | undefined> {
    const { storageSize } = await this.#subject.stats();
    return storageSize > 0 ? `space is not freed: ${storageSize} bytes` : undefined;
  }

  #untilTimePasses(stepMs: number, faultOf: () => Promise<string | undefined>): Promise<void> {
    return eventually(async () => {
      const fault = await faultOf();
      if (fault !== undefined) this.#cluster.clock.jump(stepMs);
      await letFramesArrive();
      return fault;
    });
  }
}
