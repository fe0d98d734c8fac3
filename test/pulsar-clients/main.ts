// node test/pulsar-clients/main.ts [java] [python] [go] [go-http] [transactions] [jobs]
// Runs programs on Pulsar's own clients against standalone and against a cluster. Needs Maven, Python and Go.

import { Cluster } from '../cluster/cluster.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { ChildProgram, until } from '../cluster/processes.ts';
import { toolchains } from './toolchains.ts';

const wanted = process.argv.slice(2);
const variants = {
  'go-http': toolchains.go,
  transactions: () => toolchains.java('Transactions'),
  jobs: () => toolchains.python('jobs_page.py'),
};
const programs = Object.entries({ ...toolchains, ...variants })
  .filter(([name]) => wanted.length === 0 || wanted.includes(name))
  .map(([name, install]) => ({ name, command: install() }));
const total = { passed: 0, failed: 0 };

async function runAll(where: string, httpUrl: string): Promise<void> {
  const { brokerUrl } = (await (await fetch(`${httpUrl}/lookup/v2/topic/persistent/public/default/any`)).json()) as { brokerUrl: string };
  for (const {
    name,
    command: [file = '', ...words],
  } of programs) {
    const program = new ChildProgram(file, [...words, name === 'go-http' ? httpUrl : brokerUrl, httpUrl]);
    await until(`${name} has ended`, 240_000, () => !program.isRunning).catch(() => program.kill9());
    const passed = program.output.match(/^PASS /gm)?.length ?? 0;
    const failed = program.output.match(/^FAIL /gm)?.length ?? Number(program.exitCode !== 0 || passed === 0);
    console.log(`${name} on ${where}: ${passed} of ${passed + failed}${failed === 0 ? '' : `\n${program.output}`}`);
    total.passed += passed;
    total.failed += failed;
  }
}

async function onStandalone(servers: Cluster): Promise<void> {
  const standalone = await servers.addStandalone({ settings: { brokerServicePort: 0 } });
  await standalone.start();
  await runAll('standalone', standalone.url);
  await standalone.stop();
}

async function onCluster(cluster: LocalCluster): Promise<void> {
  await cluster.start();
  await runAll('a cluster', String(cluster.brokers[0]?.url));
}

const servers = new Cluster();
const cluster = new LocalCluster({ log: console.log });
try {
  // The programs mostly wait for timeouts and retries, so the two runs overlap.
  await Promise.all([onStandalone(servers), onCluster(cluster)]);
} finally {
  await Promise.all([servers.end(), cluster.end()]);
}
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exitCode = total.failed === 0 ? 0 : 1;
