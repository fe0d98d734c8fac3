import assert from 'node:assert/strict';
import { below, forEachOf, shuffled } from '@daybook/runtime';
import { SimRandom } from '@daybook/runtime/sim';
import { DaybookProcess, pause, until } from '../../cluster/processes.ts';
import { Cluster } from './cluster.ts';
import { type Hook, Link } from './link.ts';
import { logsOf, type ModelTopic, pathOf, SourceModel } from './source-model.ts';

/*
 * A seed chooses the changes on Pulsar, the faults of the link and the steps at which `daybook migrate` is killed. The changes happen
 * between two requests of the command. Real servers decide the timing, so a failure prints what happened.
 */

export interface Servers {
  readonly pulsar: { readonly httpUrl: string; readonly serviceUrl: string };
  readonly daybook: { readonly httpUrl: string; readonly serviceUrl: string };
}

/** The settings that the seeds need on Pulsar. */
export const pulsarSettings: readonly string[] = [
  'clusterMigrationCheckDurationSeconds=1',
  'numExecutorThreadPoolSize=64',
  'brokerDeleteInactiveTopicsEnabled=false',
  'brokerDeleteInactiveTopicsFrequencySeconds=1',
  'managedLedgerMinLedgerRolloverTimeMinutes=0',
  'journalSyncData=false',
];

/** Every kind of request with which the command changes something, in the order of a cut-over. */
const steps = {
  'record a plan': /^PUT \S+\/migrations\/\S+\/source-\S+ .*plans/,
  'skip ledger ids': /^PUT \S+\/ledger-ids/,
  'create a namespace': /^PUT \/admin\/v2\/namespaces\//,
  'record a topic': /^PUT \S+\/migrations\/\S+\/topic-\S+ .*isBegun/,
  'create partitions': /^(PUT|POST) \S+\/partitions/,
  'begin a copy': /^PUT \S+\/restore\/\S+\/start/,
  'copy a policy': /^(POST|DELETE) \S+\/(messageTTL|retention|inactiveTopicPolicies)/,
  'record subscriptions': /^PUT \S+\/migrations\/\S+\/log-\S+ .*subscriptions/,
  'copy entries': /^PUT \S+\/entries\?isLast=false/,
  'delete a copy': /^DELETE \S+\/(restore\/|partitions)/,
  unload: /^PUT \S+\/unload/,
  'hold creation back': /^PUT \S+\/cut-over true/,
  mark: /^POST \S+\/migration true/,
  'lift the mark': /^POST \S+\/migration false/,
  'close a copy': /^PUT \S+\/entries\?isLast=true/,
  'record the end': /^PUT \S+\/migrations\/\S+\/log-\S+ .*marks/,
  'open a topic': /^PUT \S+\/restore\/\S+\/end/,
  'clear a backlog': /^POST \S+\/skip_all/,
  'allow creation': /^PUT \S+\/cut-over false/,
} as const;
type StepName = keyof typeof steps;
const stepNames = Object.keys(steps) as StepName[];
const killsPerSeed = 4;
const changesPerRunMax = 6;
const runLimitMs = 240_000;

/** Prints `ok` or `FAILED` for each seed, and returns the results. */
export async function runSeeds(servers: Servers, seeds: readonly number[], atOnceMax: number): Promise<boolean[]> {
  const results: boolean[] = [];
  const kills = new Map(stepNames.map((name) => [name, 0]));
  const pulsar = new Cluster(servers.pulsar);
  await pulsar.call('PUT', 'tenants/seeds', { allowedClusters: ['standalone'] }).catch(() => pulsar.call('GET', 'tenants/seeds'));
  await forEachOf(seeds, atOnceMax, async (seed) => {
    const one = new SeededMigration(servers, seed, (step) => kills.set(step, (kills.get(step) ?? 0) + 1));
    const outcome = await one.run().then(
      (text) => `ok seed ${seed}: ${text}`,
      (error: Error) => `FAILED seed ${seed}: ${error.message}\n${one.history.join('\n')}`,
    );
    results.push(outcome.startsWith('ok'));
    console.log(outcome);
  });
  console.log(`Kills by step: ${Array.from(kills, ([name, count]) => `${name} ${count}`).join(', ')}`);
  return results;
}

class SeededMigration {
  readonly history: string[] = [];
  readonly #servers: Servers;
  readonly #seed: number;
  readonly #killed: (step: StepName) => void;
  readonly #random: SimRandom;
  readonly #namespace: string;
  readonly #pulsar: Cluster;
  readonly #daybook: Cluster;
  readonly #model: SourceModel;
  readonly #isManual: boolean;
  readonly #stop = new AbortController();
  readonly #clients: Promise<void>[] = [];
  #links: [source: Link, target: Link] | undefined;
  #changing: Promise<void> = Promise.resolve();
  #changesLeft = 0;
  #lastLine = '';
  /** Messages on Pulsar when the first topic began to open. */
  #publishedAtOpening: number | undefined;

  constructor(servers: Servers, seed: number, killed: (step: StepName) => void) {
    this.#servers = servers;
    this.#seed = seed;
    this.#killed = killed;
    this.#random = new SimRandom(seed);
    this.#namespace = `seeds/n${seed}`;
    this.#pulsar = new Cluster(servers.pulsar);
    this.#daybook = new Cluster(servers.daybook);
    this.#model = new SourceModel({ pulsar: this.#pulsar, namespace: this.#namespace, random: this.#random, note: (text) => this.#note(text) });
    this.#isManual = below(this.#random, 5) === 0;
  }

  async run(): Promise<string> {
    this.#links = [await Link.to(this.#servers.pulsar), await Link.to(this.#servers.daybook)];
    try {
      await this.#prepare();
      // The seed's own step comes up in turn, so that consecutive seeds cover all of them.
      const chosen = new Set([stepNames[this.#seed % stepNames.length], ...shuffled(this.#random, stepNames).slice(0, killsPerSeed - 1)]);
      for (const step of stepNames.filter((name) => chosen.has(name))) {
        if ((await this.#migrate('--cut-over', step)) === 0) break;
        await this.#whileStopped();
      }
      await this.#changing;
      const isComplete = (await this.#migrate('--cut-over')) === 0;
      const mayStay = this.#isManual
        ? this.#model.publishedCount > (this.#publishedAtOpening ?? Number.POSITIVE_INFINITY)
        : this.#model.hasLateChange;
      assert(isComplete || mayStay, 'the last run failed without a late message or backlog');
      await this.#stopClients();
      await this.#check(isComplete);
      return `${this.#model.publishedCount} messages, ${this.#isManual ? 'manual' : 'redirected'}, ${isComplete ? 'complete' : this.#lastLine}`;
    } finally {
      await this.#stopClients();
      for (const one of [...this.#links, this.#pulsar, this.#daybook]) one.close();
    }
  }

  #note(text: string): void {
    this.history.push(`  ${new Date().toISOString().slice(14, 23)} ${text.replaceAll(`persistent://${this.#namespace}/`, '')}`);
  }

  #chance(oneIn: number): boolean {
    return below(this.#random, oneIn) === 0;
  }

  async #prepare(): Promise<void> {
    const inactive = { inactiveTopicDeleteMode: 'delete_when_no_subscriptions', maxInactiveDurationSeconds: 2, deleteWhileInactive: true };
    const retention = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
    const policies = this.#model.pick([{}, { retention_policies: retention }, { inactive_topic_policies: inactive }]);
    await this.#pulsar.call('PUT', `namespaces/${this.#namespace}`, { bundles: { numBundles: 1 }, ...policies });
    for (let count = 0; count < 2; count++) await this.#model.createTopic();
    for (const topic of this.#model.topics.values()) {
      if (this.#isManual || this.#chance(3)) continue;
      this.#model.pinned.add(topic.name);
      const names = [...topic.unreceived.keys(), ...(this.#chance(2) ? [undefined] : [])];
      for (const log of logsOf(topic)) for (const name of names) this.#clients.push(this.#pulsar.stayConnected(log, name, this.#stop.signal));
    }
    for (let count = 0; count < 4; count++) await this.#model.change();
  }

  async #stopClients(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#clients);
  }

  async #whileStopped(): Promise<void> {
    await this.#changing;
    for (let count = below(this.#random, 3); count > 0; count--) await this.#model.change();
    // Pulsar deletes drained subscriptions, and then inactive topics.
    if (this.#model.isCuttingOver && this.#chance(2)) await pause(5000);
    const log = this.#model.pick([...this.#model.topics.values()].flatMap(logsOf));
    if (log !== undefined && this.#chance(3)) {
      this.#note(`unload ${log} on Daybook`);
      await this.#daybook.call('PUT', `${pathOf(log)}/unload`).catch(() => {});
    }
    if (this.#model.isCuttingOver || !this.#chance(4)) return;
    await this.#migrate('--abort', 'delete a copy');
    await this.#changing;
    if (this.#chance(2)) return;
    assert.equal(await this.#migrate('--abort'), 0, 'the abort failed');
    assert.deepEqual(await this.#daybook.call<string[]>('GET', `namespaces/${this.#namespace}/topics`).catch(() => []), [], 'the abort left topics');
  }

  /** Returns the exit code, or null after the kill. A run without a kill is not disturbed. */
  async #migrate(mode: string, killAt?: StepName): Promise<number | null> {
    const [source, target] = this.#links as [Link, Link];
    const killWhen = this.#chance(2) ? 'before' : 'after';
    const skippedCount = this.#chance(3) ? 1 : 0;
    let seenCount = 0;
    this.#changesLeft = changesPerRunMax;
    const hookOf =
      (side: Link): Hook =>
      async (request, when) => {
        if (when === killWhen && killAt !== undefined && steps[killAt].test(request) && seenCount++ === skippedCount) {
          this.#note(`kill ${when} ${request.slice(0, 120)}`);
          this.#killed(killAt);
          source.hook = target.hook = () => {};
          await command.kill9();
        } else if (when === 'before') await this.#beforeRequest(side, request, killAt !== undefined);
      };
    source.hook = hookOf(source);
    target.hook = hookOf(target);
    source.bytesPerSecond = killAt !== undefined && this.#chance(4) ? 100_000 : Number.POSITIVE_INFINITY;
    const urls = ['--from', source.httpUrl, '--from-service-url', source.serviceUrl, '--url', target.httpUrl];
    this.#note(`migrate ${mode}, to be killed at: ${killAt}`);
    const command = new DaybookProcess([
      'migrate',
      ...urls,
      '--namespace',
      this.#namespace,
      '--quiet',
      mode,
      ...(this.#isManual ? ['--manual'] : []),
    ]);
    const hasEnded = await until('the command ends', runLimitMs, () => !command.isRunning).then(
      () => true,
      () => command.kill9(),
    );
    this.#note(`exit ${command.exitCode}: ${command.output.replace(/^Plan.*(everything|on Pulsar)\.\n\n/s, '').replaceAll('\n', '\n    ')}`);
    assert(hasEnded, 'the command hangs');
    this.#lastLine = command.output.trimEnd().split('\n').at(-1) ?? '';
    return command.exitCode;
  }

  async #beforeRequest(side: Link, request: string, isDisturbed: boolean): Promise<void> {
    const [source] = this.#links as [Link, Link];
    const isOpening = steps['close a copy'].test(request);
    if (steps.mark.test(request) || isOpening) this.#model.beginCutOver();
    if (isOpening) this.#publishedAtOpening ??= this.#model.publishedCount;
    if (/^(?!GET|PUT \S+\/(entries\?isLast=false|migrations))/.test(request)) this.#note(`> ${request.slice(0, 120)}`);
    if (side === source && request.endsWith(`${this.#namespace}/topics?mode=PERSISTENT`)) this.#model.surveyed();
    if (!isDisturbed) return;
    if (this.#chance(400)) source.stall(3000);
    if (this.#chance(300)) source.reset();
    // The steps of the cut-over are the most sensitive.
    const isStep = Object.values(steps).some((pattern) => pattern.test(request));
    if (!this.#chance(isStep ? 12 : 60) || this.#changesLeft-- <= 0) return;
    this.#changing = this.#changing.then(() => this.#model.change());
    await this.#changing;
  }

  /** After a complete migration, Daybook alone must deliver what is left. */
  async #check(isComplete: boolean): Promise<void> {
    const topics = [...this.#model.topics.values()];
    for (const topic of topics) for (const log of logsOf(topic)) await this.#drainDaybook(topic, log, isComplete);
    if (!isComplete) await this.#drainPulsar(topics);
    for (const { name, unreceived, ttlSeconds } of topics) {
      for (const [subscription, byLog] of unreceived)
        for (const [log, texts] of byLog) assert.deepEqual([...texts], [], `${subscription} of ${log} did not get ${[...texts].join(' ')}`);
      if (!isComplete || ttlSeconds === undefined || unreceived.size === 0) continue;
      assert.equal((await this.#daybook.call('GET', `${pathOf(name)}/messageTTL`)) ?? 0, ttlSeconds, `the TTL of ${name} differs`);
    }
  }

  async #drainDaybook(topic: ModelTopic, log: string, isComplete: boolean): Promise<void> {
    const names = [...topic.unreceived.keys()].filter((name) => !topic.late.has(name) || topic.unreceived.get(name)?.get(log)?.size);
    if (names.length === 0) return;
    const isPublished = await this.#daybook.publish(log, 'last').then(
      () => true,
      (error: unknown) => (isComplete ? Promise.reject(error) : false),
    );
    if (!isPublished) return;
    this.#model.expect(
      topic,
      log,
      'last',
      names.filter((name) => isComplete || !topic.late.has(name)),
    );
    for (const name of names) await this.#drain(this.#daybook, topic, log, name);
  }

  async #drainPulsar(topics: readonly ModelTopic[]): Promise<void> {
    await this.#pulsar.call('POST', `namespaces/${this.#namespace}/migration`, false);
    await pause(500);
    for (const topic of topics)
      for (const name of topic.unreceived.keys()) for (const log of logsOf(topic)) await this.#drain(this.#pulsar, topic, log, name);
  }

  async #drain(cluster: Cluster, topic: ModelTopic, log: string, name: string): Promise<void> {
    const unreceived = topic.unreceived.get(name)?.get(log);
    if (!unreceived?.size) return;
    await cluster.consume(log, name, 10_000, (text) => {
      unreceived.delete(text);
      return { acknowledges: false, isLast: unreceived.size === 0 || text === 'last' };
    });
  }
}
