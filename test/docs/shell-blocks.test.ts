import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort, withoutZooKeeper } from '@daybook/runtime/testing';

import t from 'tap';
import { root } from '../root.ts';
import { blocksIn, codeBlocks } from './code-blocks.ts';

/** What the general tests run; a block in any other language says what runs it, or why nothing does. */
const languages = ['sh', 'js'];

t.test('code blocks: each is run by a test, or says why not', async (t) => {
  for (const { page, title, language, runBy, notRun } of codeBlocks()) {
    if (notRun !== undefined) t.comment(`not run: ${page}, ${title}: ${notRun}`);
    else if (runBy !== undefined) t.ok(existsSync(join(root, runBy)), `${page}, ${title}: ${runBy}`);
    else t.ok(languages.includes(language), `${page}, ${title}: nothing runs blocks of ${language}`);
  }
});

/** Servers go on in the background, each on free ports; a command that fails ends the page. */
const prelude = `
set -eE -o pipefail
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
daybook() {
  local free=()
  case "$1 $2" in
    standalone*) if [ -n "$standalone" ]; then kill $standalone; wait $standalone || true; fi; free=(--port $PORT) ;;
    broker*) free=(--port $PORT) ;;
    "bookie --"*) free=(--port 0 --http-port 0) ;;
    autorecovery*) free=(--http-port 0) ;;
    cluster*) ;;
    *) command daybook "$@"; return ;;
  esac
  local log; log=$(mktemp -p .)
  command daybook "$@" "\${free[@]}" >$log 2>&1 &
  local server=$!
  if [ "$1" = standalone ]; then standalone=$server; fi
  until grep -Eq '^(Daybook|The cluster).* is ready' $log; do
    if ! kill -0 $server 2>/dev/null; then cat $log >&2; return 1; fi
    sleep 0.05
  done
}
`;

/** What a page takes for granted, unless it is a broker on port 8080. */
const before: Readonly<Record<string, string>> = {
  'docs/cluster.md': 'daybook cluster --bookies 3 --brokers 1 --port 9080 --data ./cluster',
  'docs/upgrading.md':
    'daybook cluster --bookies 3 --brokers 1 --port 9080 --data ./cluster; export DAYBOOK_URL=http://127.0.0.1:9080 DAYBOOK_METADATA=zk://zookeeper-1',
  'docs/failures.md': ':',
  'docs/retention.md': 'daybook standalone; daybook produce greetings -m x',
  'docs/monitoring.md': 'daybook standalone; daybook produce orders -m x; daybook admin subscriptions create orders billing',
};

/** What stands for something of the reader's. */
const places: readonly (readonly [RegExp, string])[] = [
  [/zk:\/\/zookeeper\S+/g, '$(grep -oh "zk://[^ ]*" tmp.* | head -n 1)'],
  [/\b10\.0\.0\.\d+/g, '127.0.0.1'],
  [/\/var\/lib\/daybook/g, './bookie'],
  [/\/var\/lib\/zookeeper/g, 'cluster/zookeeper/data'],
  [/BOOKIE_ID/g, '$(sed -n "s/^Daybook bookie \\([^ ]*\\) is ready.*/\\1/p" tmp.*)'],
  [/explain ledger 57/g, 'explain ledger 0'],
];

const needsZooKeeper = /\bdaybook cluster\b/;
const blocks = blocksIn('sh');

for (const page of new Set(blocks.map((block) => block.page))) {
  const scripts = [before[page] ?? 'daybook standalone', ...blocks.filter((block) => block.page === page).map(({ text }) => text)];
  t.test(
    `${page}: its commands, one after the other in one shell and folder → each succeeds`,
    { timeout: 120_000, skip: needsZooKeeper.test(scripts.join('\n')) && withoutZooKeeper },
    async (t) => {
      const folder = mkdtempSync(join(tmpdir(), 'daybook-page-'));
      for (const name of ['node_modules', 'deploy']) symlinkSync(join(root, name), join(folder, name));
      // An answer of 400 or more is a failure.
      writeFileSync(join(folder, '.curlrc'), 'fail-with-body\nsilent\nshow-error\n');
      const port = await freePort('127.0.0.1', 2);
      const clusterPort = await freePort('127.0.0.1', 2);
      const tlsPort = await freePort();
      const commands = places
        .reduce((text, [place, here]) => text.replaceAll(place, here), scripts.join('\n'))
        .replaceAll('8080', String(port))
        .replaceAll('8443', String(tlsPort))
        .replaceAll('9080', String(clusterPort))
        .replaceAll('9081', String(clusterPort + 1));
      const others = Object.entries(process.env).filter(([name]) => !name.startsWith('DAYBOOK_') || name === 'DAYBOOK_ZOOKEEPER_CLASSPATH');
      const environment = {
        ...Object.fromEntries(others),
        PATH: `${root}/node_modules/.bin:${process.env.PATH}`,
        CURL_HOME: folder,
        PORT: String(port),
        DAYBOOK_URL: `http://127.0.0.1:${port}`,
        DAYBOOK_CONTEXTS: join(folder, 'contexts.json'),
      };
      const shell = spawn('bash', ['-c', `${prelude}\n${commands}`], {
        cwd: folder,
        env: environment,
        detached: true,
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      /** The shell, and the servers it has started. */
      const end = (signal: NodeJS.Signals) => {
        try {
          process.kill(-(shell.pid as number), signal);
        } catch {
          // All of them have ended.
        }
      };
      const kill = () => end('SIGKILL');
      process.once('exit', kill);
      t.teardown(() => {
        process.off('exit', kill);
        kill();
        rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
      });
      let output = '';
      for (const stream of [shell.stdout, shell.stderr]) {
        stream?.on('data', (part: Buffer) => {
          output += part.toString('utf8');
        });
      }
      const code = await new Promise((resolve) => shell.once('exit', resolve));
      t.equal(code, 0, output.slice(-4000));
    },
  );
}
