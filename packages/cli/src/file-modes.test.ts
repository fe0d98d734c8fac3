import { chmodSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { Daybook, runDaybook, temporaryFolder } from './testing/run-daybook.ts';

const pathsIn = (folder: string): string[] => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));
const isOpen = (path: string): boolean => !statSync(path).isSocket() && (statSync(path).mode & 0o077) !== 0;

t.test('data, backups and exports → only their owner has access, also to folders that were open', async (t) => {
  const umask = process.umask(0);
  t.teardown(() => void process.umask(umask));
  const folder = temporaryFolder(t);
  const start = async () => {
    const standalone = new Daybook(['standalone', '--port', '0', '--data', `${folder}/data`, '--set', 'brokerServicePort=-1']);
    t.teardown(() => standalone.end());
    return { standalone, url: await standalone.printed(/ready: (http:\/\/[\d.]+:\d+)/) };
  };
  const { standalone, url } = await start();
  for (const words of [
    ['admin', 'subscriptions', 'create', 'salaries', 'payroll'],
    ['produce', 'salaries', '-m', 'confidential'],
    ['backup', `${folder}/backups`],
    ['export', 'salaries', `${folder}/salaries.jsonl`],
  ])
    t.match(await runDaybook([...words, '--url', url]), { code: 0 }, words[0]);
  await standalone.end();
  t.same(readdirSync(folder).sort(), ['backups', 'data', 'salaries.jsonl']);
  t.same(pathsIn(folder).filter(isOpen), []);

  const stores = ['journal', 'ledgers', 'metadata'].map((name) => `${folder}/data/${name}`);
  for (const path of stores) chmodSync(path, 0o755);
  await (await start()).standalone.end();
  t.same(stores.filter(isOpen), []);
});
