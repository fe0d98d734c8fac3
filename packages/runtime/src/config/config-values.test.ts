import { homedir } from 'node:os';
import t from 'tap';
import type { ConfigKey } from './config-keys.ts';
import { settingValue } from './config-values.ts';

const read = (name: string, given: unknown, folder?: string) =>
  settingValue({ name, parse: name.endsWith('s') ? 'list' : 'text' } as ConfigKey, given, folder);

t.test('quotes and brackets are no part of the items of a list', async (t) => {
  for (const text of ['a, b', '"a","b"', " 'a' , b,", '"a,b"', '[a, b]', "['a','b']", '["a","b"]']) t.strictSame(read('roles', text), ['a', 'b']);
  t.strictSame(read('roles', `"CN=a,O=b", o'brien`), ['CN=a,O=b', "o'brien"]);
  t.strictSame(read('hosts', '[::1],[fe80::1]'), ['[::1]', '[fe80::1]']);
  for (const text of ['"a,b', '"a" "b"', '"a";"b"', '“a”, ‘b’']) t.throws(() => read('roles', text), /quote is unmatched/);
});

t.test('paths begin at the home directory, unless they exist as written', async (t) => {
  const home = homedir();
  for (const start of ['~', '$HOME', `\${HOME}`]) {
    for (const name of ['fileSystemURI', 'dataDirectory', 'tlsKeyFilePath', 'basicAuthConf']) t.equal(read(name, `${start}/x`, '/etc'), `${home}/x`);
    for (const prefix of ['file:', 'file://']) t.equal(read('clusterSecret', `${prefix}${start}/x`, '/etc'), `file:${home}/x`);
    for (const list of [`a,${start}/x`, ['a', `${start}/x`]]) t.same(read('ledgerDirectories', list), ['a', `${home}/x`]);
  }
  t.equal(read('clusterSecret', '~/x'), '~/x');
  for (const path of ['~other/x', '$DATA/x', `/var/\${NAME}`]) t.throws(() => read('dataDirectory', path), /write the full path/);
  const folder = t.testdir({ '~': { key: '' } });
  t.equal(read('tlsKeyFilePath', '~/key', folder), `${folder}/~/key`);
});
