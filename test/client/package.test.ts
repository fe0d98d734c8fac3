import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { requireBuild } from '@daybook/runtime/testing';
import { build } from 'esbuild';
import t from 'tap';

requireBuild();

const root = fileURLToPath(new URL('../../', import.meta.url));
const kibibyte = 1024;

const program = `
import { Client, ClientError } from '@daybook/client';
const client = new Client(process.argv[2]);
const consumer = client.consumer('orders', 'billing', { start: 'earliest' });
await client.producer('orders').send({ id: 7 });
const message = await consumer.receive();
console.log(message?.json<{ id: number }>().id, ClientError.name);
message?.ack();
await client.close();
`;

t.test('npm pack, installed alone in an empty folder → works, with its types, and brings nothing but ws', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const folder = mkdtempSync(join(tmpdir(), 'daybook-client-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const npm = (...words: string[]) => execFileSync('npm', words, { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  // What is installed here already is packed as well, so that nothing has to be fetched.
  for (const path of ['packages/client', 'node_modules/ws']) npm('pack', '--silent', join(root, path));
  const packed = readdirSync(folder).map((file) => `./${file}`);
  t.equal(packed.length, 2);
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}');
  npm('install', '--offline', '--no-audit', '--no-fund', ...packed);
  t.same(
    readdirSync(join(folder, 'node_modules')).filter((name) => !name.startsWith('.')),
    ['@daybook', 'ws'],
  );
  t.same(readdirSync(join(folder, 'node_modules/@daybook')), ['client']);

  writeFileSync(join(folder, 'program.ts'), program);
  const types = join(root, 'node_modules/@types');
  const compiler = ['--strict', '--target', 'es2022', '--module', 'nodenext', '--lib', 'es2022,dom', '--typeRoots', types, '--types', 'node'];
  execFileSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), ...compiler, 'program.ts'], { cwd: folder, stdio: 'inherit' });
  const running = spawn(process.execPath, ['program.js', `http://${base}`], { cwd: folder });
  let output = '';
  for (const stream of [running.stdout, running.stderr]) {
    stream.on('data', (part) => {
      output += part;
    });
  }
  const code = await new Promise((resolve) => running.once('close', resolve));
  t.same([output, code], ['7 ClientError\n', 0]);
});

t.test('bundled for a browser → under 32 KiB with Brotli, and without any part of Node', async (t) => {
  const bundleOf = async (exports: string) => {
    const { outputFiles } = await build({
      stdin: { contents: `export ${exports} from '@daybook/client';`, resolveDir: join(root, 'test') },
      bundle: true,
      minify: true,
      write: false,
      platform: 'browser',
      format: 'esm',
      logLevel: 'silent',
    });
    return outputFiles[0].text;
  };
  const client = await bundleOf('{ Client }');
  const all = await bundleOf('*');
  const brotliBytes = brotliCompressSync(client).length;
  const gzipBytes = gzipSync(client).length;
  t.ok(brotliBytes > 0 && brotliBytes < 32 * kibibyte, `${brotliBytes} bytes with Brotli, ${gzipBytes} with gzip`);
  t.ok(gzipSync(all).length < 37 * kibibyte, 'with all exports');
  t.notMatch(all, /node:|require\("/);
});
