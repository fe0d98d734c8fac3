import type { ClientError } from './errors.ts';
import type { Message, OpenTelemetryApi, OpenTelemetrySpan, SendOptions } from './types.ts';
import { fullTopicName } from './url.ts';

/** Numbers of the API: `SpanKind` and `SpanStatusCode`. */
const kinds = { receive: 2, send: 3, process: 4 };
const failed = 2;

type Operation = keyof typeof kinds;

/** Spans for what goes through this client, and their context in the properties of messages, as `traceparent` and whatever else the program's propagators write. */
export class Tracing {
  readonly #api: OpenTelemetryApi;

  constructor(api: OpenTelemetryApi) {
    this.#api = api;
  }

  /** Of one message, or of a whole `sendAll`: all of its messages say the same context. */
  async send<Result>(topic: string, options: SendOptions, task: (options: SendOptions) => Promise<Result>): Promise<Result> {
    const { context, propagation, trace } = this.#api;
    const span = this.#start('send', fullTopicName(topic), {});
    const carrier: Record<string, string> = {};
    propagation.inject(trace.setSpan(context.active(), span), carrier);
    const result = await ended(
      span,
      () => task({ ...options, properties: { ...options.properties, ...carrier } }),
      (stored) => {
        const name = typeof stored === 'number' ? 'messaging.batch.message_count' : 'messaging.message.id';
        span.setAttribute(name, typeof stored === 'number' ? stored : String(stored));
      },
    );
    return result;
  }

  /** The message came after a call that began then. It may be from any trace, so that the span is a part of the caller's and names the other one. */
  received(message: Message, startTime: Date, subscription?: string): void {
    const { propagation, trace } = this.#api;
    const sent = trace.getSpanContext(propagation.extract(this.#api.context.active(), message.properties));
    this.#start('receive', message.topic, { message, subscription, startTime, links: sent === undefined ? [] : [{ context: sent }] }).end();
  }

  /** The handler belongs to the trace of who sent the message. */
  async process(message: Message, subscription: string, handler: () => unknown): Promise<void> {
    const { context, propagation, trace } = this.#api;
    const sent = propagation.extract(context.active(), message.properties);
    const span = this.#start('process', message.topic, { message, subscription }, sent);
    await ended(span, async () => await context.with(trace.setSpan(sent, span), handler));
  }

  #start(operation: Operation, topic: string, given: Given, parent = this.#api.context.active()): OpenTelemetrySpan {
    const { message, subscription, ...options } = given;
    const attributes = {
      'messaging.system': 'daybook',
      'messaging.operation.name': operation,
      'messaging.operation.type': operation,
      'messaging.destination.name': topic,
      ...(subscription !== undefined && { 'messaging.destination.subscription.name': subscription }),
      ...(message !== undefined && { 'messaging.message.id': message.id }),
    };
    // Asked for each time: the program may set its provider later.
    return this.#api.trace
      .getTracer('@daybook/client')
      .startSpan(`${operation} ${topic}`, { kind: kinds[operation], attributes, ...options }, parent);
  }
}

interface Given {
  message?: Message;
  subscription?: string | undefined;
  startTime?: Date;
  links?: readonly object[];
}

/** Ends the span with its task. */
async function ended<Result>(
  span: OpenTelemetrySpan,
  task: () => Promise<Result>,
  done: (result: Result) => void = () => undefined,
): Promise<Result> {
  try {
    const result = await task();
    done(result);
    return result;
  } catch (error) {
    const { message = String(error), code, name = 'Error' } = error as Partial<ClientError>;
    span.setAttribute('error.type', String(code ?? name));
    span.setStatus({ code: failed, message });
    throw error;
  } finally {
    span.end();
  }
}
