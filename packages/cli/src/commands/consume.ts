import { type Client, ClientError, type ConsumerOptions, type Message, topicPath } from '@daybook/client';
import { printable } from '@daybook/runtime/text';
import { Command, InvalidArgumentError, Option } from 'commander';
import { type ConnectionOptions, clientOf, untilConnected, withConnection } from '../connection/connection.ts';
import { physicalTopics } from '../connection/partitions.ts';
import { messageLine } from '../terminal/message-output.ts';
import { wholeNumber } from '../terminal/option-values.ts';

interface ConsumeOptions extends ConnectionOptions {
  subscription: string;
  type: NonNullable<ConsumerOptions['type']>;
  position?: 'latest' | 'earliest';
  count?: number;
  json?: boolean;
}

export function command(): Command {
  return withConnection(new Command('consume'))
    .description('Consume messages: print each payload on a line and acknowledge it. Runs until interrupted or until --count is reached.')
    .argument('<topic>', 'TOPIC or TENANT/NAMESPACE/TOPIC, optionally after persistent:// or topic://')
    .requiredOption('-s, --subscription <name>', 'subscription name; created if it does not exist')
    .addOption(new Option('-t, --type <type>', 'subscription type').choices(['Exclusive', 'Failover', 'Shared', 'Key_Shared']).default('Exclusive'))
    .addOption(
      new Option(
        '-p, --position <position>',
        "initial position of a new subscription (default: the waiting messages for a topic's first, otherwise Latest)",
      )
        .choices(['Latest', 'Earliest'])
        .argParser(position),
    )
    .option('-n, --count <count>', 'exit after this many messages', wholeNumber(1))
    .option('--json', 'print one JSON object per line, with ID, key, properties and times; payloads that are not UTF-8 are base64')
    .addHelpText('after', '\nExamples:\n  daybook consume orders -s billing\n  daybook consume orders -s audit -p Earliest -n 10 --json')
    .action(consume);
}

function position(given: string): ConsumeOptions['position'] {
  const word = given.toLowerCase();
  if (word === 'latest' || word === 'earliest') return word;
  throw new InvalidArgumentError('Expected Latest or Earliest.');
}

function line(message: Message, asJson: boolean | undefined): Buffer | string {
  if (!asJson) return messageLine({ messageId: message.id, payload: message.payload }, false);
  const { id, payload, key, properties, publishTime, eventTime, redeliveryCount } = message;
  return messageLine({ messageId: id, payload, key, properties, publishTime, eventTime, redeliveryCount }, true);
}

async function consume(topic: string, options: ConsumeOptions): Promise<void> {
  let isLost = false;
  const client = clientOf(options, {
    onConnection: ({ kind }) => {
      if (kind === 'lost') process.stderr.write('connection to the broker lost; reconnecting (Ctrl-C to quit)\n');
      if (kind === 'connected' && isLost) process.stderr.write('reconnected\n');
      if (kind !== 'failed') isLost = kind === 'lost';
    },
  });
  const isBehind = options.position !== 'earliest' && (await beginsBehindMessages(client, topic, options));
  if (isBehind)
    process.stderr.write(
      `${printable(options.subscription)} is new and starts at the next message. To read existing messages, use a new subscription with -p Earliest\n`,
    );
  const consumer = client.consumer(topic, options.subscription, {
    type: options.type,
    ...(options.position && { start: options.position }),
    prefetchCount: Math.min(options.count ?? 1_000, 1_000),
  });
  const stop = (): void => void consumer.close();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, stop);
  let received = 0;
  try {
    await untilConnected(consumer);
    for await (const message of consumer) {
      // What could not be printed is not acknowledged, and comes again.
      if (!(await print(line(message, options.json)))) break;
      message.ack();
      if (++received === options.count) break;
    }
  } finally {
    await client.close();
  }
}

/** False when nobody reads any more. */
function print(text: Buffer | string): Promise<boolean> {
  return new Promise((resolve) => process.stdout.write(text, (error) => resolve(error === undefined || error === null)));
}

/** A subscription that is made now, on a topic that has messages. */
async function beginsBehindMessages({ admin }: Client, topic: string, { subscription, position }: ConsumeOptions): Promise<boolean> {
  try {
    const path = topicPath(topic);
    const names = (await admin.get(`${path}/subscriptions`)) as readonly string[];
    if (names.includes(subscription) || (position === undefined && names.length === 0)) return false;
    for (const name of await physicalTopics(admin, topic)) {
      if (((await admin.get(`${topicPath(name)}/lastMessageId`)) as { entryId: number }).entryId >= 0) return true;
    }
    return false;
  } catch (error) {
    // The topic is new as well; whatever else is wrong, the consumer tells.
    if (error instanceof ClientError) return false;
    throw error;
  }
}
