import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { cacheFolder } from '../cluster/downloads.ts';
import { latestPulsarHome, pulsarVersionIn } from '../cluster/pulsar-home.ts';
import { root } from '../root.ts';
import { watchMachine } from './machine.ts';
import { markdownOf, sectionsIn, summaryOf, withSection } from './page.ts';
import { stopAll } from './processes.ts';
import type { Report, Run, ServerSystem, System } from './section.ts';
import { features } from './sections/features.ts';
import { inbox } from './sections/inbox.ts';
import { java, javaSystems } from './sections/java.ts';
import { jobs } from './sections/jobs.ts';
import { drain, tail } from './sections/latency.ts';
import { live } from './sections/live.ts';
import { scaleOut } from './sections/scale-out.ts';
import { shapes } from './sections/shapes.ts';
import { startup } from './sections/startup.ts';
import { failover, idleTopics, topics } from './sections/topics.ts';
import {
  type Server,
  startBareCluster,
  startBareSockets,
  startBareSynced,
  startBaseline,
  startCluster,
  startDaybook,
  startNats,
  startPulsar,
} from './servers.ts';
import { WarmUps } from './warm-up.ts';

interface Section {
  readonly measure: (run: Run) => Promise<Report>;
  readonly systems: readonly System[];
  /** Those that act on it, besides the flags that concern systems. */
  readonly flags: readonly string[];
}

const pair = ['daybook', 'pulsar'] as const;
const javaFlags = ['rows', 'turns', 'seconds', 'warm-up'];
const sections: Record<string, Section> = {
  production: { measure: (run) => java(run, 'production'), systems: pair, flags: javaFlags },
  'java-standalone': { measure: (run) => java(run, 'standalone'), systems: javaSystems, flags: javaFlags },
  'java-cluster': { measure: (run) => java(run, 'cluster'), systems: javaSystems, flags: javaFlags },
  'java-consume': {
    measure: (run) => java({ ...run, rows: /^Consume/ }, 'standalone'),
    systems: [...pair, 'kafka', 'bare-synced'],
    flags: javaFlags.slice(1),
  },
  'socket-consume': {
    measure: (run) => shapes({ ...run, rows: /^Consume($| with)/ }),
    systems: [...pair, 'nats-unsynced'],
    flags: ['turns', 'seconds', 'warm-up'],
  },
  shapes: {
    measure: shapes,
    systems: [...pair, 'baseline', 'cluster', 'nats', 'nats-unsynced', 'bare', 'bare-synced', 'bare-cluster'],
    flags: ['rows', 'turns', 'seconds', 'warm-up'],
  },
  features: { measure: features, systems: pair, flags: ['rows', 'scale', 'warm-up'] },
  tail: { measure: tail, systems: [...pair, 'nats'], flags: ['turns', 'warm-up', 'burst-seconds', 'tail-seconds', 'rate'] },
  drain: { measure: drain, systems: [...pair, 'nats'], flags: ['turns', 'warm-up', 'rate', 'backlog-mb'] },
  startup: { measure: startup, systems: [...pair, 'baseline', 'nats'], flags: ['turns', 'scale'] },
  topics: { measure: topics, systems: pair, flags: ['scale', 'warm-up'] },
  failover: { measure: failover, systems: ['daybook'], flags: ['rows', 'scale'] },
  'idle-topics': { measure: idleTopics, systems: ['daybook'], flags: ['scale'] },
  'scale-out': { measure: scaleOut, systems: ['daybook'], flags: ['scale'] },
  live: { measure: live, systems: ['daybook'], flags: ['users'] },
  jobs: { measure: jobs, systems: ['daybook'], flags: ['rows', 'turns', 'scale'] },
  inbox: { measure: inbox, systems: ['daybook'], flags: ['scale'] },
};
const systemsOf = (names: readonly string[]): System[] => [...new Set(names.flatMap((name) => sections[name]?.systems ?? []))];
const starters: Record<ServerSystem, (settings: readonly string[]) => Promise<Server>> = {
  daybook: (settings) => startDaybook([...settings, ...values.daybook]),
  cluster: () => startCluster(2, values.daybook),
  pulsar: (settings) => startPulsar(['transactionCoordinatorEnabled=false', ...settings, ...values.pulsar], latestPulsarHome()),
  nats: () => startNats({ isSynced: true }),
  'nats-unsynced': () => startNats({ isSynced: false }),
  bare: startBareSockets,
  'bare-synced': startBareSynced,
  'bare-cluster': startBareCluster,
  baseline: () => startBaseline(values.baseline as string),
};

const usage = `npm run bench -- [SECTION...] [FLAGS]

Runs the sections (default: those of docs/benchmarks.md), prints their tables and replaces those in that page and the README.
It needs Linux, a JDK, Maven, OpenSSL and, for clusters, ZooKeeper (apt-get install zookeeper). NATS and Centrifugo need Go, and Redis
needs micromamba. Downloads are kept in ${cacheFolder}. PULSAR_HOME, NATS_SERVER, CENTRIFUGO and REDIS_SERVER replace them.

Sections: ${Object.keys(sections).join(', ')}

  --systems LIST       some of ${systemsOf(Object.keys(sections))}
  --rows PATTERN       only matching workloads
  --print              leave the pages unchanged; without it, a partial run replaces a whole table
  --turns 3            per system
  --seconds 3          length of a throughput turn
  --warm-up SECONDS    for a trial: ends each warm-up after this time, although the cost may still be falling; 0 skips them
  --scale 1            multiplies the numbers of messages, topics, clients and bookies
  --users 4000         in live
  --burst-seconds 20   length of the burst before each turn of tail
  --tail-seconds 120   length of a turn of tail
  --rate 2000          messages per second in tail and drain
  --backlog-mb 5000    in drain
  --baseline FOLDER    another built checkout of Daybook, for shapes and startup
  --daybook KEY=VALUE  a server setting (repeatable)
  --pulsar KEY=VALUE   the same for Pulsar`;

const syntax = {
  tokens: true,
  allowPositionals: true,
  options: {
    help: { type: 'boolean' },
    systems: { type: 'string' },
    rows: { type: 'string', default: '' },
    print: { type: 'boolean' },
    turns: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: 'Infinity' },
    scale: { type: 'string', default: '1' },
    users: { type: 'string', default: '4000' },
    'burst-seconds': { type: 'string', default: '20' },
    'tail-seconds': { type: 'string', default: '120' },
    rate: { type: 'string', default: '2000' },
    'backlog-mb': { type: 'string', default: '5000' },
    baseline: { type: 'string' },
    daybook: { type: 'string', multiple: true, default: [] },
    pulsar: { type: 'string', multiple: true, default: [] },
  },
} satisfies ParseArgsConfig;

function readArguments(): ReturnType<typeof parseArgs<typeof syntax>> {
  try {
    return parseArgs(syntax);
  } catch (error) {
    return refuse((error as Error).message);
  }
}

const { values, positionals, tokens } = readArguments();

function refuse(reason: string): never {
  console.error(`${reason}\n\n${usage}`);
  process.exit(2);
}

function positive(flag: keyof typeof values): number {
  return Number(values[flag]) > 0 ? Number(values[flag]) : refuse(`--${flag} must be a positive number`);
}

if (values.help) {
  console.log(usage);
  process.exit();
}
const published = sectionsIn(readFileSync(join(root, 'docs/benchmarks.md'), 'utf8'));
const chosen = positionals.length > 0 ? positionals : published;
for (const name of chosen) if (!Object.hasOwn(sections, name)) refuse(`unknown section: ${name}`);
const available = systemsOf(chosen).filter((system) => system !== 'baseline' || values.baseline !== undefined);
const systems = (values.systems?.split(',') ?? available) as System[];
for (const name of systems) if (!available.includes(name)) refuse(`--systems: "${name}" is not one of ${available}`);

const measured = chosen.filter((name) => systemsOf([name]).some((system) => systems.includes(system)));
for (const name of positionals) if (!measured.includes(name)) refuse(`the section ${name} has none of the chosen systems`);
const given = tokens.flatMap((token) => (token.kind === 'option' ? token.name : []));
const acting = ['print', 'systems', ...systems, ...measured.flatMap((name) => sections[name]?.flags ?? [])];
if (systems.includes('cluster')) acting.push('daybook');
for (const flag of given) if (!acting.includes(flag)) refuse(`--${flag} has no effect on the chosen sections and systems`);
if (!Number.isInteger(positive('turns'))) refuse('--turns must be a whole number');
for (const setting of [...values.daybook, ...values.pulsar]) if (!/^[^=]+=/.test(setting)) refuse(`a setting must be KEY=VALUE: ${setting}`);

function rowsPattern(): RegExp {
  try {
    return new RegExp(values.rows, 'i');
  } catch (error) {
    return refuse(`--rows: ${(error as Error).message}`);
  }
}

const running = new Map<ServerSystem, Server>();
let runningSettings = '';
const warmUpSecondsMax = values['warm-up'] === '0' ? 0 : positive('warm-up');
const run: Omit<Run, 'warmUps'> = {
  turns: positive('turns'),
  seconds: positive('seconds'),
  scale: positive('scale'),
  usersCount: Math.ceil(positive('users')),
  burstSeconds: positive('burst-seconds'),
  tailSeconds: positive('tail-seconds'),
  rate: positive('rate'),
  backlogMegabytes: positive('backlog-mb'),
  rows: rowsPattern(),
  systems,
  settings: values,
  servers: (...wanted) => run.serversWith([], ...wanted),
  start: async (system, settings) => (systems.includes(system) ? starters[system](settings) : undefined),
  async serversWith(settings, ...wanted) {
    const kept = settings.join() === runningSettings ? wanted : [];
    runningSettings = settings.join();
    for (const [system, server] of running) if (!kept.includes(system) && running.delete(system)) await server.stop();
    const selected = wanted.filter((system) => systems.includes(system));
    for (const system of selected) if (!running.has(system)) running.set(system, await starters[system](settings));
    return selected.map((system) => running.get(system) as Server);
  },
};

let stopping: Promise<never> | undefined;
for (const event of ['uncaughtException', 'SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(event, (cause: unknown) => {
    if (stopping === undefined) console.error(cause);
    stopping ??= stopAll().then(() => process.exit(1));
  });
}

function update(file: string, section: string, markdown: string): string {
  const page = withSection(readFileSync(join(root, file), 'utf8'), section, markdown);
  writeFileSync(join(root, file), page);
  return page;
}

// The `daybook` command takes its Node.js from the PATH.
process.env.PATH = `${dirname(process.execPath)}:${process.env.PATH}`;
for (const name of measured) {
  const section = sections[name] as Section;
  const conditions = watchMachine();
  const own = systems.filter((system) => section.systems.includes(system));
  const report = await section.measure({
    ...run,
    warmUps: new WarmUps(warmUpSecondsMax),
    systems: own,
    servers: (...wanted) => run.servers(...wanted.filter((one) => own.includes(one))),
  });
  if (report.table.length < 2) {
    console.error(`--rows matches no workload of ${name}`);
    process.exitCode = 2;
    continue;
  }
  const peer = own.includes('pulsar') ? `, Pulsar ${pulsarVersionIn(latestPulsarHome())}` : '';
  const markdown = markdownOf({ ...report, caption: `${report.caption}${peer}, ${conditions()}` });
  console.log(`\n${name}. ${markdown}`);
  if (values.print || !published.includes(name)) continue;
  const summary = summaryOf(update('docs/benchmarks.md', name, markdown));
  if (summary !== undefined) update('README.md', 'summary', summary);
}
await run.servers();
