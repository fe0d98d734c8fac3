import { statSync } from 'node:fs';
import { readInputFile, typedPath } from '@daybook/runtime/text';
import { Command, Option } from 'commander';
import { type ConnectionOptions, clientOf, untilConnected, withConnection } from '../connection/connection.ts';
import { topicEncoding } from '../connection/topic-encoding.ts';
import { inputLines } from '../terminal/input-lines.ts';
import { property } from '../terminal/option-values.ts';
import { storeAll } from '../terminal/store-all.ts';

interface ProduceOptions extends ConnectionOptions {
  message?: string[];
  file?: string[];
  key?: string;
  property: Record<string, string>;
  quiet?: boolean;
}

export function command(): Command {
  return withConnection(new Command('produce'))
    .description('Publish messages from -m, from --file, or one per line of standard input. Prints each message ID once it is stored durably.')
    .argument('<topic>', 'TOPIC or TENANT/NAMESPACE/TOPIC, optionally after persistent:// or topic://')
    .option('-m, --message <text...>', 'message payloads')
    .addOption(new Option('-f, --file <path...>', 'publish each file as one message, byte for byte').conflicts('message'))
    .option('-k, --key <key>', 'message key')
    .option('-p, --property <name=value>', 'message property (repeatable)', property, {})
    .option('-q, --quiet', 'do not print message IDs')
    .addHelpText(
      'after',
      "\nExamples:\n  daybook produce orders -m 'first' 'second'\n  seq 1000 | daybook produce orders -q\n  daybook produce photos --file cat.jpg",
    )
    .action(produce);
}

/** No broker accepts a larger message. */
const fileBytesMax = 5 * 1024 * 1024;

/** Checks all files first. Regular files are read again in their turn, so that memory does not grow with their number. */
function contentsOf(files: readonly string[]): Iterable<Buffer> {
  const kept = files.map((file) => {
    const content = readInputFile(file, fileBytesMax);
    return statSync(typedPath(file)).isFile() ? undefined : content;
  });
  return (function* () {
    for (const [index, file] of files.entries()) yield kept[index] ?? readInputFile(file, fileBytesMax);
  })();
}

async function produce(topic: string, options: ProduceOptions): Promise<void> {
  const given = options.file === undefined ? options.message?.map((text) => Buffer.from(text)) : contentsOf(options.file);
  const client = clientOf(options);
  try {
    const encoding = await topicEncoding(client.admin, topic, { isFiles: options.file !== undefined, key: options.key });
    const producer = client.producer(topic, encoding && { schemaVersion: encoding.schemaVersion });
    const print = (id: string): void => void (options.quiet || process.stdout.write(`${id}\n`));
    // An invalid value throws at once, so that no later one is sent.
    const store = (input: Buffer): Promise<void> =>
      producer
        .send(encoding?.encode(input) ?? input, { ...(options.key === undefined ? {} : { key: options.key }), properties: options.property })
        .then(print);
    await untilConnected(producer);
    await storeAll(given ?? inputLines(), {
      store,
      nameOf: (number) => options.file?.[number - 1] ?? `${given === undefined ? 'line' : 'message'} ${number}`,
      stopReading: () => process.stdin.destroy(),
    });
  } finally {
    await client.close();
  }
}
