import { once } from 'node:events';
import { createServer } from 'node:http';
import t from 'tap';
import { command as admin } from './commands/admin/command.ts';
import { command as bookie } from './commands/bookie.ts';
import { refuseUnknownCommands } from './terminal/unknown-commands.ts';
import { backupCommand, restoreCommand } from './tools/backup/commands.ts';

const programs = { admin, backup: backupCommand, bookie, restore: restoreCommand };

function prepared(command) {
  refuseUnknownCommands(
    command
      .enablePositionalOptions()
      .exitOverride()
      .configureOutput({ writeErr: () => {} }),
  );
  command.commands.forEach(prepared);
  return command;
}

t.test('a mistyped command gets a suggestion at every level', async (t) => {
  const requests = new Set<string>();
  const server = createServer((request, response) => {
    requests.add(`${request.method} ${request.url.split('/').at(-2)}`);
    response.writeHead(404).end('{"reason":"not found"}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const [line, meant] of [
    ['admin topcis list', 'topics'],
    ['admin help topcis', 'topics'],
    ['admin topics stast orders --json', 'stats'],
    ['admin subscriptions peak orders billing -n 2', 'peek'],
    ['admin subscriptions lsit', 'list'],
    ['admin bookies lsit', 'list'],
    ['admin contexts ues prod', 'use'],
    ['bookie leaev bookie-1 --json', 'leave'],
    ['backup lsit backups', 'list'],
    ['backup lst', 'daybook backup list LOCATION'],
    ['backup Delet', 'daybook backup delete LOCATION ID'],
    ['restore verfy backups', 'daybook restore LOCATION --check'],
  ]) {
    const [name, ...words] = line.split(' ');
    const parsing = prepared(programs[name]()).parseAsync([...words, '--url', url, '--token', ''], { from: 'user' });
    await t.rejects(parsing, { message: `Did you mean ${meant}?` }, line);
  }
  await t.rejects(prepared(admin()).parseAsync(['topics', 'rm', 'orders'], { from: 'user' }), { message: /The commands are .*delete/ });
  t.same([...requests], ['GET lsit'], 'only a word that may be a topic is looked up');
});
