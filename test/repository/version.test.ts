import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { freePort, requireBuild, withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { currentRoot, runDaybook, scratchFolder, startStandalone, untilStarted } from '../compatibility/releases.ts';

requireBuild();

const { versionOf, versionProblems } = await import(pathToFileURL(join(currentRoot, 'scripts/release-checks.mjs')).href);
const version: string = versionOf(currentRoot);
const buildInfo = `\ndaybook_build_info{version="${version}"} 1\n`;
const textAt = async (url: string): Promise<string> => (await fetch(url)).text();

t.test('the packages, the image, the chart and the changelog have the version', async (t) => {
  t.same(versionProblems(currentRoot), []);
});

t.test("the command, the REST API, the console and a standalone's metrics report the version", async (t) => {
  t.equal(execFileSync(join(currentRoot, 'packages/cli/bin/daybook'), ['--version'], { encoding: 'utf8' }).trim(), version);
  const { url, program } = await startStandalone(currentRoot);
  t.teardown(() => program.kill9());
  t.equal(await textAt(`${url}/admin/v2/brokers/version`), version);
  t.equal(JSON.parse(await textAt(`${url}/admin/v2/openapi.json`)).info.version, version);
  t.equal(JSON.parse(await textAt(`${url}/console/settings`)).version, version);
  t.match(await textAt(`${url}/metrics`), buildInfo);
});

t.test('the metrics of a bookie, a broker and autorecovery report the version', { skip: withoutZooKeeper }, async (t) => {
  const zookeeper = await ZooKeeperServer.start();
  t.teardown(() => zookeeper.stop());
  const servers = [
    ['bookie', '--data', scratchFolder(), '--port', '0', '--http-port'],
    ['broker', '--port'],
    ['autorecovery', '--http-port'],
  ];
  for (const words of servers) {
    const port = await freePort();
    const program = runDaybook(currentRoot, [...words, String(port), '--metadata', `zk://${zookeeper.address}/daybook`]);
    t.teardown(() => program.kill9());
    await untilStarted(program, async () => /^Daybook .* is ready/m.test(program.output));
    t.match(await textAt(`http://127.0.0.1:${port}/metrics`), buildInfo, words[0]);
  }
});
