import { resolve } from 'node:path';
import { Command } from 'commander';
import { fileNamed } from '../../common/key-files.ts';
import { brokerUrls } from '../../connection/connection.ts';
import { type Context, type Contexts, contextNamed, readContexts, writeContexts } from '../../connection/contexts.ts';
import { tableText } from '../../terminal/output.ts';

/** Clusters by name, so that nobody types addresses and tokens again and again. */
export function contextsCommand(): Command {
  const contexts = new Command('contexts').description(
    'Manage named cluster connections, stored in DAYBOOK_CONTEXTS, by default daybook/contexts.json in XDG_CONFIG_HOME or ~/.config.',
  );
  contexts.command('list', { isDefault: true }).description('list contexts; * marks the current one').action(list);
  contexts
    .command('set')
    .description('create or update a context and make it current')
    .argument('<name>')
    .requiredOption('-u, --url <url>', 'broker URLs, comma-separated')
    .option('--token <token>', 'authentication token, or file:PATH')
    .action(set);
  contexts
    .command('use')
    .description('switch to a context')
    .argument('<name>')
    .action((name: string) => change((before) => ({ ...before, current: known(before, name) })));
  contexts
    .command('delete')
    .description('delete a context')
    .argument('<name>')
    .action((name: string) =>
      change((before) => {
        const { [known(before, name)]: _, ...others } = before.contexts;
        return { current: before.current === name ? undefined : before.current, contexts: others };
      }),
    );
  return contexts;
}

function set(name: string, { url, token: given }: Context): void {
  brokerUrls(url);
  change((before) => {
    const kept = before.contexts[name]?.url === url ? before.contexts[name].token : undefined;
    // The context is used from any directory.
    const token = given?.startsWith('file:') ? `file:${resolve(fileNamed(given) as string)}` : (given ?? kept);
    return { current: name, contexts: { ...before.contexts, [name]: { url, ...(token && { token }) } } };
  });
}

function list(): void {
  const { current, contexts } = readContexts();
  const rows = Object.entries(contexts).map(([name, { url, token }]) => ({
    '': name === current ? '*' : '',
    name,
    url,
    token: token === undefined ? 'no' : 'yes',
  }));
  process.stdout.write(`${tableText(rows, 'none: `daybook admin contexts set NAME --url URL` adds one')}\n`);
  if (current !== undefined) contextNamed({ contexts }, current);
}

function change(how: (before: Contexts) => Contexts): void {
  writeContexts(how(readContexts()));
}

function known(all: Contexts, name: string): string {
  contextNamed(all, name);
  return name;
}
