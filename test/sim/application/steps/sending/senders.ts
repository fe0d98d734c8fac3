import type { Client, ClientError, Producer, SendOptions, SendResult } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Device } from '../../machines/device.ts';
import { idOf, type Packing, PulsarProducer } from '../../machines/pulsar-producer.ts';
import { signToken } from '../../machines/tokens.ts';
import { Audit } from '../../model/sending/audit.ts';
import { type Call, type Outgoing, type Receipt, type Rejection, Sends } from '../../model/sending/sends.ts';
import type { Topic } from '../../model/topics.ts';
import type { Draft, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

const errorsAreClientErrors = defineCheck('send-error-class', 'client.md', 'Errors are of the class `ClientError`');

/** Users have these names too, so that a filter on the key selects a user's messages. */
export const keys: readonly string[] = ['ann', 'bob', 'cy'];

const finalCodes = ['SEND_FAILED', 'QUEUE_FULL', 'BAD_ARGUMENT', 'BAD_VALUE'];
export const death: Rejection = { reason: 'the device has died', isFinal: false, excuse: 'own' };

export interface Sender {
  readonly tenant: Tenant;
  readonly device: string;
}

export function drawSender({ tenant, integer }: Draft): Sender {
  return { tenant, device: `${tenant}Server${integer(1, 2)}` };
}

/** One in six messages has no key. */
export function drawMessages({ pick, random }: Draft, counts: readonly number[] = [1, 1, 2, 6]): Outgoing[] {
  return Array.from({ length: pick(counts) }, () => ({ ...(random.chance(5 / 6) && { key: pick(keys) }), color: pick(['red', 'blue']) }));
}

export function optionsOf({ sent, delayMs, idempotencyKey, sequenceId }: Call): SendOptions {
  const options = { key: sent.key, properties: sent.properties, deliverAfterMs: delayMs, idempotencyKey, sequenceId };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

function send(producer: Producer, call: Call): Promise<SendResult | Receipt> {
  const { text, idempotencyKey } = call;
  return idempotencyKey === undefined ? producer.send(text, optionsOf(call)) : producer.sendOnce(text, { ...optionsOf(call), idempotencyKey });
}

/** The ways in which an application sends. Each of them tells the model of its calls and their results. */
export class Senders {
  readonly #world: World;
  readonly #sends: Sends;
  readonly #clients: WeakMap<Device, Client> = new WeakMap();

  constructor(world: World) {
    this.#world = world;
    this.#sends = world.part(Sends);
    world.part(Audit);
  }

  clientOf(device: Device, tenant: Tenant): Client {
    if (!this.#clients.has(device)) this.#clients.set(device, device.client({ token: this.#world.serviceToken(tenant) }));
    return this.#clients.get(device) as Client;
  }

  /** A call of the tenant's service. */
  begin(topic: Topic, producer: string, outgoing: Outgoing): Call {
    return this.#sends.begin(topic, { producer, role: 'service' }, outgoing);
  }

  /** With the device's shared producer. */
  async byLibrary(topic: Topic, device: Device, messages: readonly Outgoing[]): Promise<void> {
    const producer = this.clientOf(device, topic.tenant).producer(topic.name);
    const calls = messages.map((message) => this.begin(topic, device.address, message));
    await Promise.all(calls.map((call) => this.follow(device, call, send(producer, call))));
  }

  /** Waits for a send of the client library. The program may have caused the errors with `ownCodes`. */
  async follow(device: Device, call: Call, sending: Promise<SendResult | Receipt>, ownCodes: readonly string[] = []): Promise<void> {
    const result = sending.then(
      (id): Receipt => ('isDuplicate' in Object(id) ? (id as Receipt) : { id: String(id), isDuplicate: (id as SendResult).duplicate === true }),
      (error) => this.rejectionOf(device, error, ownCodes),
    );
    await this.#sends.end(call, (await this.#world.whileAlive(device, result)) ?? death);
  }

  rejectionOf(device: Device, error: Error, ownCodes: readonly string[] = []): Rejection {
    const isKnown = error instanceof device.library.ClientError || ownCodes.includes(error.name);
    this.#world.check(errorsAreClientErrors, isKnown, () => `a send failed with ${error.stack}`);
    const code = error.name === 'ClientError' ? (error as ClientError).code : error.name;
    const byFault = ['TIMEOUT', 'UNREACHABLE', 'INTERRUPTED', 'NO_TOKEN'].includes(code) ? 'fault' : undefined;
    const isFinal = finalCodes.includes(code) || error.message.startsWith('the message was not stored');
    return { reason: `${code}: ${error.message}`, isFinal, excuse: ownCodes.includes(code) ? 'own' : byFault };
  }

  async byRest(topic: Topic, device: Device, brokerNumber: number, outgoing: readonly Outgoing[]): Promise<void> {
    const world = this.#world;
    const calls = outgoing.map((message) => this.begin(topic, `request ${this.#sends.calls.length}`, message));
    const messages = calls.map((call) => ({ payload: call.text, ...optionsOf(call) }));
    const headers = { authorization: `Bearer ${world.serviceToken(topic.tenant)}`, 'content-type': 'application/json' };
    const url = `${world.brokers[brokerNumber % world.brokers.length]?.url}/topics/${topic.path}`;
    const request = async (): Promise<(Receipt | Rejection)[]> => {
      const response = await device.fetch(url, { method: 'POST', headers, body: JSON.stringify({ messages }), signal: AbortSignal.timeout(90_000) });
      if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
      return ((await response.json()) as { messagePublishResults: RestResult[] }).messagePublishResults.map(resultOf);
    };
    const results = await world.whileAlive(
      device,
      request().catch((error) => calls.map(() => lost(error))),
    );
    await Promise.all(calls.map((call, index) => this.#sends.end(call, results?.[index] ?? death)));
  }

  /** `number` chooses the broker and the partition. Keys would be spread over partitions, so a partitioned topic gets none. */
  async byBinary(topic: Topic, device: Device, number: number, packing: Packing, outgoing: readonly Outgoing[]): Promise<void> {
    const world = this.#world;
    const origin = { producer: `connection ${this.#sends.calls.length}`, role: 'service', isChunked: packing === 'chunks' };
    const producer = new PulsarProducer(device, world.serviceToken(topic.tenant));
    const address = world.brokers[number % world.brokers.length]?.address as string;
    const calls = outgoing.map(({ key, ...rest }) => this.#sends.begin(topic, origin, key && topic.shape === 'plain' ? { key, ...rest } : rest));
    const messages = calls.map(({ text, sent: { key, properties }, idempotencyKey }) => ({
      text,
      key,
      properties: { ...properties, ...(idempotencyKey && { 'daybook.idempotencyKey': idempotencyKey }) },
    }));
    const send = async (): Promise<Receipt | Rejection> => {
      const name = `persistent://${topic.name}`;
      const count = await producer.connect(address, name);
      await producer.attach(address, count === 0 ? name : `${name}-partition-${number % count}`);
      await producer.send(messages, packing);
      // The receipt does not tell a duplicate from its original.
      return calls.some(({ idempotencyKey }) => idempotencyKey) ? { reason: 'it may be a duplicate', isFinal: false, excuse: 'own' } : {};
    };
    const result = await world.whileAlive(device, send().catch(lost));
    producer.close();
    await Promise.all(calls.map((call) => this.#sends.end(call, result ?? death)));
  }
}

/** A token that the cluster's key has signed. */
export function userToken(user: string, permission: object): string {
  return signToken({ sub: user, daybook: { permissions: [permission] } });
}

interface RestResult {
  readonly errorCode: number;
  readonly errorMsg?: string;
  readonly messageId?: string;
  readonly duplicate?: boolean;
}

function resultOf({ errorCode, errorMsg, messageId = '', duplicate = false }: RestResult): Receipt | Rejection {
  if (errorCode !== 0) return { reason: `errorCode ${errorCode}: ${errorMsg}`, isFinal: errorCode === 2, excuse: 'fault' };
  const [ledgerId = '', entryId = '', partition] = messageId.split(':');
  return { id: idOf(BigInt(ledgerId), BigInt(entryId), Number(partition)), isDuplicate: duplicate };
}

function lost(error: Error): Rejection {
  return { reason: error.message, isFinal: false, excuse: 'fault' };
}
