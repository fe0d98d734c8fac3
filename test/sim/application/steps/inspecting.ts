import { defineCheck } from '../checks.ts';
import { apply, exported } from '../machines/commands.ts';
import { ask } from '../machines/routes.ts';
import { signToken, superuser } from '../machines/tokens.ts';
import { Topics } from '../model/topics.ts';
import type { Arguments, StepKind } from '../program.ts';
import type { Part, World } from '../world.ts';

/* An operator looks at the cluster, whatever its topics hold. Each look happens among the other steps, and again at the end. */

const doctorAnswers = defineCheck('doctor-fails', 'reference/diagnosis.md', 'A source that does not answer is named in `incomplete`');
const figuresExist = defineCheck(
  'figures-missing',
  'reference/diagnosis.md',
  'An error in one topic or subscription costs only its own figures, here and in the metrics and listings.',
);
const metricsAnswer = defineCheck('metrics-fail', 'monitoring.md', "Scrape `/metrics` on each broker's client port (8080)");
const applyAnswers = defineCheck('apply-fails', 'cli.md', 'It prints its plan, and a second run changes nothing.');

const aftermathMs = 15_000;

interface Report {
  readonly problems: readonly { readonly kind: string; readonly summary: string; readonly cause: string; readonly remedy: { text: string } }[];
  readonly incomplete: readonly string[];
}

/** With `isQuiet`, no fault and no other step is running. */
type Look = (world: World, isQuiet: boolean) => Promise<void>;

/** The request of `daybook doctor`. */
export const diagnose: Look = async (world, isQuiet) => {
  const path = '/admin/v2/broker-stats/cluster/problems?max=1000&minAgeSeconds=0';
  const fetchReport = async (): Promise<Report> => {
    const report = (await world.admin.call('GET', path)) as Report;
    if (isQuiet && report.incomplete.length > 0) throw new Error(`the check is incomplete: ${report.incomplete}`);
    return report;
  };
  try {
    const { problems } = await world.persist(fetchReport, ({ message }) => message.startsWith('the check is incomplete'));
    // During a fault, an unloaded topic may be unreadable.
    const broken = problems.find(({ kind, remedy }) => kind === 'unreadable' && (isQuiet || remedy.text.includes('as a bug')));
    world.check(figuresExist, broken === undefined, () => `${broken?.summary}: ${broken?.cause}`);
  } catch (error) {
    world.check(doctorAnswers, false, () => `the diagnosis has failed: ${error}`);
  }
};

/** Returns the pages of all brokers. */
export async function scrape(world: World): Promise<string> {
  const begunMs = world.nowMs;
  const pageOf = async ({ url }: { url: string }): Promise<string> => {
    const { status, body } = await ask(world, 'GET', `${url}/metrics`, signToken({ sub: superuser })).catch((error) => ({
      status: 0,
      body: `${error}`,
    }));
    const isExcused = status !== 500 && !world.isCalm(begunMs - aftermathMs);
    world.check(metricsAnswer, status === 200 || isExcused, () => `${url}/metrics gave ${status} ${body.slice(0, 200)}`);
    const missing = /^# \w+ is missing: .*/m.exec(body);
    world.check(metricsAnswer, missing === null || isExcused, () => `${url}/metrics has "${missing?.[0]}"`);
    return body;
  };
  return (await Promise.all(world.brokers.map(pageOf))).join('');
}

/** A request for statistics loads the topic, which must then have series. */
export async function expectSeries(world: World, { name, path, shape }: { name: string; path: string; shape: string }): Promise<void> {
  await world.persist(() => world.admin.get(`${path}/${shape === 'plain' ? 'stats' : 'partitioned-stats'}`));
  const lines = (await scrape(world)).split('\n');
  const hasSeries = lines.some((line) => line.startsWith('daybook_topic_storage_bytes{') && line.includes(name));
  world.check(figuresExist, hasSeries, () => `no broker's metrics have ${name}`);
}

const scrapeAll: Look = async (world, isQuiet) => {
  await scrape(world);
  // An inactive topic may have been deleted.
  if (isQuiet) for (const topic of world.part(Topics).used) await expectSeries(world, topic).catch(unlessMissing);
  // The diagnosis knows the topics on which a scrape has failed.
  await diagnose(world, isQuiet);
};

function unlessMissing(error: { status?: number }): void {
  if (error.status !== 404) throw error;
}

/** Dry runs leave the model's topics alone. The task `prune` deletes. */
function applying(prune: boolean): Look {
  return async (world, isQuiet) => {
    const begunMs = world.nowMs;
    try {
      const plan = await apply(world, await exported(world), { prune, dryRun: true });
      world.check(applyAnswers, !isQuiet || plan === 'No changes.', () => `the plan for an exported file is: ${plan}`);
      if (prune) await apply(world, 'tenants: {acme: {namespaces: {shop: {topics: {}}}}}', { prune, dryRun: true }).catch(unlessRefusedPlan);
    } catch (error) {
      // Other steps create, change and delete what it reads.
      const { status = 0, message } = error as Error & { status?: number };
      const isOvertaken = [404, 409, 412].includes(status) || isRefusedPlan(message);
      const isExcused = !isQuiet && status !== 500 && (isOvertaken || !world.isCalm(begunMs - aftermathMs));
      world.check(applyAnswers, isExcused, () => `apply${prune ? ' --prune' : ''} has failed: ${error}`);
    }
  };
}

export function isRefusedPlan(message: string): boolean {
  return message.includes('Nothing was changed.');
}

function unlessRefusedPlan(error: Error): void {
  if (!isRefusedPlan(error.message)) throw error;
}

class LastLooks implements Part {
  readonly looks: Set<Look> = new Set();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async finish(): Promise<void> {
    const world = this.#world;
    await world.until(() => world.isCalm(world.nowMs - aftermathMs), Number.POSITIVE_INFINITY);
    for (const look of this.looks) await look(world, true);
  }
}

function inspection(name: string, text: string, look: Look): StepKind<Arguments> {
  return {
    name,
    role: 'event',
    weight: 0.5,
    draw: () => ({}),
    run(world) {
      world.part(LastLooks).looks.add(look);
      return look(world, false);
    },
    print: () => `// The operator runs ${text}, now and at the end.`,
  };
}

export const inspectingKinds: readonly StepKind[] = [
  inspection('doctor', 'daybook doctor', diagnose),
  inspection('scrape-metrics', "a scrape of each broker's /metrics", scrapeAll),
  inspection('apply', 'daybook apply --dry-run with an export', applying(false)),
  inspection('apply-prune', 'daybook apply --dry-run --prune', applying(true)),
];
