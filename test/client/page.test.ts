import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t from 'tap';
import { blocksIn } from '../docs/code-blocks.ts';

/** Beside this file, where the package is found. */
const folder = fileURLToPath(new URL('page/', import.meta.url));
const addresses = /http:\/\/127\.0\.0\.1:808\d/g;

type Example = (client: Client, console: { log(value: unknown): void }) => Promise<void>;

/** A block of the page as a function; the first one makes the client that the others go on with. */
async function exampleIn(block: string, index: number, base: string): Promise<Example> {
  const isImport = (line: string) => line.startsWith('import ');
  const lines = block.replaceAll(addresses, `http://${base}`).split('\n');
  const body = lines.filter((line) => !isImport(line) && !line.startsWith('const client ='));
  // Most of them need no import of their own.
  const imports = new Set(["import { Client } from '@daybook/client';", ...lines.filter(isImport)]);
  const file = `${folder}${index}.mjs`;
  writeFileSync(file, [...imports, 'export async function example(client, console) {', ...body, '}'].join('\n'));
  return ((await import(file)) as { example: Example }).example;
}

mkdirSync(folder, { recursive: true });
t.teardown(() => rmSync(folder, { recursive: true, force: true }));

const blocks = blocksIn('js');
t.ok(blocks.length > 20);

for (const [index, { page, text: block, title }] of blocks.entries()) {
  t.test(`${page}, example ${index + 1} (${title}) → runs, and prints what it says`, { timeout: 60_000 }, async (t) => {
    const { base } = await frontEndUnderTest(t);
    const client = new Client(`http://${base}`);
    t.teardown(() => client.close({ timeoutMs: 1_000 }));
    const example = await exampleIn(block, index, base);
    const expected = [...block.matchAll(/\/\/ prints: (.*)$/gm)].map(([, text]) => text);
    const printed: string[] = [];
    let running: Promise<void> = Promise.resolve();
    await new Promise<void>((resolve) => {
      const log = (value: unknown) => {
        printed.push(typeof value === 'string' ? value : inspect(value));
        if (expected.every((line) => printed.includes(line as string))) resolve();
      };
      running = example(client, { log }).finally(resolve);
      running.catch(() => undefined);
    });
    // Some go on until then.
    await client.close();
    await running;
    for (const line of expected) t.ok(printed.includes(line as string), `${line}: ${printed.join(' | ')}`);
  });
}
