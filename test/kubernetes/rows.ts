import { pause } from '../chaos/processes.js';
import type { Cluster, Role, Values } from './cluster.js';
import { Load } from './load.js';

/** What brokers say of a bookie: `GET /admin/v2/bookies/members`. */
interface Member {
  bookieId: string;
  state: 'writable' | 'read-only' | 'down' | 'leaving' | 'left';
  ledgersLeft?: number;
  heldUpBy?: string;
}

const roles: readonly Role[] = ['zookeeper', 'bookie', 'broker', 'autorecovery'];
const daybook = ['node', '/daybook/packages/cli/bin/daybook.js'];
const bookie = (ordinal: number): string => `daybook-bookie-${ordinal}`;
const seconds = (sinceMs: number): string => `${((performance.now() - sinceMs) / 1_000).toFixed(0)} s`;

const lines = (text: string): string[] => text.split('\n').filter((line) => line !== '');

/** What can never become right by waiting. */
class Broken extends Error {}

/** A cluster in which rows are played one after the other, under a load that never stops. */
export class World {
  readonly cluster: Cluster;
  /** With which it was settled. */
  values: Values = {};
  #load: Load | undefined;
  #token: string | undefined;
  #round: Values = {};
  /** Still to be stored, for measurements. */
  #megabytes: number;

  constructor(cluster: Cluster, megabytes = 0) {
    this.cluster = cluster;
    this.#megabytes = megabytes;
  }

  get load(): Load {
    if (this.#load === undefined) throw new Error('nothing is published yet');
    return this.#load;
  }

  /** So many bookies that take entries, all data whole, and the load under way, whatever the row before left behind. */
  async settle(bookies: number, values: Values = {}): Promise<void> {
    const quick = { 'autorecovery.config.openLedgerRereplicationGracePeriod': 2_000, ...this.#round };
    this.values = { 'bookie.replicas': bookies, ...quick, ...values };
    await this.cluster.install(this.values);
    await this.cluster.scale('bookie', bookies);
    await this.until(`${bookies} bookies take entries`, 300_000, async () => (await this.isRolledOut()) && (await this.areWritable(bookies)));
    this.#load ??= await Load.start(this.cluster.url, await this.token());
    if (this.#megabytes > 0) await this.#load.store({ ledgers: 20, megabytes: this.#megabytes });
    this.#megabytes = 0;
    // A bookie that was away has little, and could leave before anybody sees it.
    for (;;) {
      const records = await this.#records();
      const counts = Array.from({ length: bookies }, (_, ordinal) => records.filter((record) => record.bookies.includes(bookie(ordinal))).length);
      if (Math.min(...counts) >= 6) break;
      await this.#load.store({ ledgers: 4, megabytes: 8 });
    }
    await this.whole();
  }

  /** An upgrade that changes every pod. */
  async upgradeAll(): Promise<void> {
    this.#round = { 'podAnnotations.round': `round-${Math.round(performance.now())}` };
    await this.cluster.install({ ...this.values, ...this.#round });
  }

  /** Every acknowledged message was read by somebody else, no publish failed, and no ledger is marked as under-replicated. */
  async whole(): Promise<void> {
    await this.until('every acknowledged message reaches the reader', 60_000, async () => this.load.missing() === 0);
    await this.until('no ledger is marked as under-replicated', 180_000, async () => (await this.marks()) === 0);
    if (this.load.writer.errors.length > 0) throw new Error(`publishes failed: ${this.load.writer.errors.slice(0, 3)}`);
  }

  /** Reads all that was ever acknowledged once more, from the beginning, and ends the load. */
  async finish(): Promise<void> {
    const losses = (await this.#load?.losses()) ?? [];
    this.#load?.stop();
    this.#load = undefined;
    if (losses.length > 0) throw new Error(`what was acknowledged is not there any more: ${losses.slice(0, 10).join('; ')}`);
  }

  /** An empty cluster: nothing installed, no volumes. */
  async clear(): Promise<void> {
    await this.finish();
    const pods = (await Promise.all(roles.map((role) => this.cluster.pods(role)))).flat().map(({ name }) => name);
    await this.uninstall();
    await this.cluster.deleteClaims([...new Set([...pods, ...Array.from({ length: 5 }, (_, ordinal) => bookie(ordinal))])]);
  }

  async uninstall(): Promise<void> {
    await this.cluster.uninstall();
    await this.until('all pods are gone', 120_000, async () => (await Promise.all(roles.map((role) => this.cluster.pods(role)))).flat().length === 0);
  }

  /** Polls until `probe` finds something; rejects with what it waited for. */
  async until<T>(what: string, timeoutMs: number, probe: () => Promise<T | undefined | false>): Promise<T> {
    let failure: unknown;
    for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(500)) {
      try {
        const found = await probe();
        if (found !== undefined && found !== false) return found;
        failure = undefined;
      } catch (error) {
        if (error instanceof Broken) throw error;
        // Somebody may be away for a moment; who stays away is named at the end.
        failure = error;
      }
    }
    throw new Error(`not within ${timeoutMs / 1_000} s: ${what}`, { cause: failure });
  }

  async isRolledOut(): Promise<boolean> {
    return (await Promise.all(roles.map((role) => this.cluster.isRolledOut(role)))).every(Boolean);
  }

  async areWritable(count: number): Promise<boolean> {
    const members = await this.members();
    return Array.from({ length: count }, (_, ordinal) => members.get(bookie(ordinal))?.state).every((state) => state === 'writable');
  }

  async members(): Promise<Map<string, Member>> {
    const headers = { authorization: `Bearer ${await this.token()}` };
    const response = await fetch(`${this.cluster.url}/admin/v2/bookies/members`, { headers, signal: AbortSignal.timeout(10_000) });
    return new Map(((await response.json()) as Member[]).map((member) => [member.bookieId, member]));
  }

  /** Of the admin that the chart has made. */
  async token(): Promise<string> {
    const [broker] = await this.cluster.pods('broker');
    const print = "process.stdout.write(require('node:fs').readFileSync('/keys/admin.token'))";
    this.#token ??= await this.cluster.exec(broker?.name ?? '', ['node', '--eval', print]);
    return this.#token;
  }

  /** Ledgers that are marked for repair. */
  async marks(): Promise<number> {
    const [pod] = await this.cluster.pods('autorecovery');
    const status = JSON.parse(await this.cluster.get(pod?.name ?? '', 8001, '/status')) as { underReplicatedLedgers: number };
    return status.underReplicatedLedgers;
  }

  async metric(pod: string, port: number, name: string): Promise<number> {
    const value = new RegExp(`^${name}(?:{.*})? (.*)$`, 'm').exec(await this.cluster.get(pod, port, '/metrics'))?.[1];
    // It may only just be starting.
    if (value === undefined) throw new Error(`${pod} has no metric ${name}`);
    return Number(value);
  }

  /** Ledgers that name a bookie, by a listing of all records: it does not depend on what the auditor believes. */
  async ledgersOf(bookieId: string): Promise<number[]> {
    return (await this.#records()).filter(({ bookies }) => bookies.includes(bookieId)).map(({ ledgerId }) => ledgerId);
  }

  async #records(): Promise<{ ledgerId: number; bookies: string[] }[]> {
    const printed = await this.daybook('shell', 'listledgers', '--meta', '--json');
    return lines(printed).map((line) => {
      const { ledgerId, segments } = JSON.parse(line) as { ledgerId: number; segments: { ensemble: string[] }[] };
      return { ledgerId, bookies: segments.flatMap(({ ensemble }) => ensemble) };
    });
  }

  /** How many entries of a ledger this bookie alone can give; undefined when the ledger is gone: those of cursors are replaced now and then. */
  async copiesOn(bookieId: string, ledgerId: number): Promise<number | undefined> {
    try {
      return lines(await this.daybook('shell', 'readledger', String(ledgerId), '-b', bookieId, '--json')).length;
    } catch (error) {
      if (/there is no ledger/.test(String(error))) return undefined;
      throw error;
    }
  }

  /** A command in the pod of a broker. */
  async daybook(...words: string[]): Promise<string> {
    const [broker] = await this.cluster.pods('broker');
    return await this.cluster.exec(broker?.name ?? '', [...daybook, ...words]);
  }
}

/** Resolves to what was seen; rejects when something does not hold. */
export type Row = (world: World) => Promise<string>;

/** All is ready within two minutes, nothing was restarted, and the command that the notes print publishes. */
async function install(world: World): Promise<string> {
  const { cluster } = world;
  const beganMs = performance.now();
  await cluster.install({});
  await world.until('all pods are ready', 120_000, () => world.isRolledOut());
  const readyAfter = seconds(beganMs);
  await noRestarts(world);
  await world.daybook('produce', 'my-topic', '-m', 'hello');
  return `ready after ${readyAfter}, first message after ${seconds(beganMs)}`;
}

/** Neither may end before it has left. */
async function waitUntilGone(world: World): Promise<void> {
  await world.until('both pods are gone', 300_000, async () => {
    const pods = (await world.cluster.pods('bookie')).map(({ name }) => name);
    const members = await world.members();
    for (const name of [bookie(3), bookie(4)]) {
      if (!pods.includes(name) && members.get(name)?.state !== 'left')
        throw new Broken(`${name} ended before it had left: ${members.get(name)?.state}`);
    }
    return pods.length === 3;
  });
}

/** Pods 3 and 4 serve reads until no ledger names them, and nobody who publishes notices. */
async function shrink(world: World): Promise<string> {
  const { cluster, load } = world;
  const beganMs = performance.now();
  await cluster.scale('bookie', 3);
  await waitUntilGone(world);
  const goneAfter = seconds(beganMs);
  const gapMs = load.writer.longestGapMs(beganMs);
  for (const name of [bookie(3), bookie(4)]) {
    const ledgers = await world.ledgersOf(name);
    if (ledgers.length > 0) throw new Error(`${name} has left, and is still named by ${ledgers.length} ledgers: ${ledgers.slice(0, 5)}`);
  }
  await world.whole();
  return `both gone after ${goneAfter}, longest pause of the writer ${gapMs.toFixed(0)} ms`;
}

/** Three bookies, and two that were there before. */
async function haveLeft(world: World): Promise<void> {
  if ((await world.members()).get(bookie(4))?.state === 'left') return;
  await world.settle(5);
  await shrink(world);
}

/** On their old volumes, without any command, both take entries within half a minute, and new ledgers use them. */
async function grow(world: World): Promise<string> {
  await haveLeft(world);
  const beganMs = performance.now();
  await world.cluster.scale('bookie', 5);
  await world.until('both take entries', 30_000, () => world.areWritable(5));
  const writableAfter = seconds(beganMs);
  await world.until('new ledgers use both', 60_000, async () => {
    await world.load.store({ ledgers: 3, megabytes: 0.1 });
    return (await world.ledgersOf(bookie(3))).length > 0 && (await world.ledgersOf(bookie(4))).length > 0;
  });
  const usedAfter = seconds(beganMs);
  await world.whole();
  return `writable after ${writableAfter}, in use after ${usedAfter}`;
}

/** Bookies that leave are wanted again before they are empty: they take their marks back, end, and come back with what they have. */
async function changeOfMind(world: World): Promise<string> {
  await world.cluster.scale('bookie', 3);
  const left = await halfway(world);
  const beganMs = performance.now();
  await world.cluster.scale('bookie', 5);
  await world.until('both take entries again', 60_000, async () => (await world.isRolledOut()) && (await world.areWritable(5)));
  const backAfter = seconds(beganMs);
  await world.whole();
  return `${left} when they were wanted again, back after ${backAfter}`;
}

/** Both are on their way out, and something was moved already: resolves to how much is left. */
async function halfway(world: World): Promise<string> {
  return await world.until('both bookies leave, and some ledgers are moved', 120_000, async () => {
    const members = await world.members();
    const leaving = [members.get(bookie(3)), members.get(bookie(4))];
    if (leaving.some((member) => member?.state === 'left')) throw new Broken('a bookie left before anything could happen to it: give it more data');
    const isUnderWay = leaving.every((member) => member?.state === 'leaving' && member.ledgersLeft !== undefined);
    return isUnderWay && `${leaving.map((member) => member?.ledgersLeft).join(' and ')} ledgers left`;
  });
}

/** One pod that leaves is killed, another one is given 15 s, as by a machine that is shut down: what they had is copied from elsewhere, and both count as left. */
async function cutOff(world: World): Promise<string> {
  await world.cluster.scale('bookie', 3);
  const left = await halfway(world);
  await world.cluster.deletePod(bookie(4), 0);
  await world.cluster.deletePod(bookie(3), 15);
  const beganMs = performance.now();
  await world.until('both pods are gone', 30_000, async () => (await world.cluster.pods('bookie')).length === 3);
  await world.until('both have left', 180_000, async () => {
    const members = await world.members();
    return [3, 4].every((ordinal) => members.get(bookie(ordinal))?.state === 'left');
  });
  const leftAfter = seconds(beganMs);
  for (const name of [bookie(3), bookie(4)])
    if ((await world.ledgersOf(name)).length > 0) throw new Error(`${name} has left, and ledgers still name it`);
  await world.whole();
  return `${left} when they were cut off, left ${leftAfter} later`;
}

/** An empty disk under a known name: filled up where it is, and not counted as ready before. */
async function loseVolume(world: World): Promise<string> {
  const name = bookie(1);
  // The newest are those with data.
  const ledgers = (await world.ledgersOf(name)).slice(-3);
  const before = await Promise.all(ledgers.map((ledger) => world.copiesOn(name, ledger)));
  const beganMs = performance.now();
  await world.cluster.deleteClaims([name]);
  await world.cluster.deletePod(name);
  await world.until('the bookie is back', 180_000, async () => (await world.isRolledOut()) && (await world.areWritable(3)));
  const backAfter = seconds(beganMs);
  await world.whole();
  const after = await Promise.all(ledgers.map((ledger) => world.copiesOn(name, ledger)));
  if (after.some((count, index) => count !== undefined && count < (before[index] ?? 0)))
    throw new Error(`of ledgers ${ledgers} it had ${before} entries, and has ${after}`);
  return `trusted again after ${backAfter}, with all ${after.join(', ')} entries of ledgers ${ledgers.join(', ')}`;
}

/** With three copies three bookies are needed: the third stays, serves and says why, until it is wanted again. */
async function tooFew(world: World): Promise<string> {
  await world.cluster.scale('bookie', 2);
  const reason = await world.until('the bookie says what holds it up', 90_000, async () => (await world.members()).get(bookie(2))?.heldUpBy);
  await world.until('its log says so as well', 90_000, async () => (await world.cluster.log(bookie(2))).includes(reason));
  if ((await world.cluster.pods('bookie')).length !== 3) throw new Error('it ended all the same');
  await world.cluster.scale('bookie', 3);
  const beganMs = performance.now();
  await world.until('it takes entries again', 60_000, async () => (await world.isRolledOut()) && (await world.areWritable(3)));
  const backAfter = seconds(beganMs);
  await world.whole();
  return `it said "${reason}", and was back ${backAfter} after it was wanted`;
}

/** Far more than the writer's messages of the moment in which a bookie goes away, far less than one ledger with data. */
const missedBytesMax = 200_000;

/** `helm upgrade` changes every pod: only what a bookie missed while it was away is copied, and whoever publishes hardly notices. */
async function upgrade(world: World): Promise<string> {
  const { cluster, load } = world;
  let copiedBytes = 0;
  const beganMs = performance.now();
  await world.upgradeAll();
  await world.until('every pod is a new one', 400_000, async () => {
    for (const { name } of await cluster.pods('autorecovery')) {
      copiedBytes = Math.max(copiedBytes, await world.metric(name, 8001, 'replication_worker_NUM_BYTES_REPLICATED'));
    }
    return await world.isRolledOut();
  });
  const doneAfter = seconds(beganMs);
  await world.whole();
  if (copiedBytes > missedBytesMax) throw new Error(`${copiedBytes} bytes were copied`);
  const { ms, begunAt } = load.writer.longestGap(beganMs);
  return `done after ${doneAfter}, longest pause of the writer ${ms.toFixed(0)} ms (at ${begunAt}), ${copiedBytes} bytes copied`;
}

/** Their volumes were deleted after they had left: they begin anew, without any command. */
async function growWithoutVolumes(world: World): Promise<string> {
  await haveLeft(world);
  await world.cluster.deleteClaims([bookie(3), bookie(4)]);
  const beganMs = performance.now();
  await world.cluster.scale('bookie', 5);
  await world.until('both take entries', 120_000, () => world.areWritable(5));
  const writableAfter = seconds(beganMs);
  await world.whole();
  return `writable after ${writableAfter}`;
}

/** Everybody waits for a ZooKeeper that is a minute late, says so, and is not restarted for it. */
async function lateZooKeeper(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.install({});
  await cluster.scale('zookeeper', 0);
  await pause(60_000);
  const [pod] = await cluster.pods('bookie');
  const ask = "fetch('http://127.0.0.1:8000/readyz').then(async (answer) => console.log(answer.status, await answer.text()))";
  const answer = await cluster.exec(pod?.name ?? '', ['node', '-e', ask]);
  if (!/^503 .*zookeeper/.test(answer)) throw new Error(`/readyz does not name what is missing: ${answer}`);
  await cluster.scale('zookeeper', 1);
  await world.until('all pods are ready', 120_000, () => world.isRolledOut());
  await noRestarts(world);
  return `meanwhile /readyz said: ${answer.trim()}`;
}

async function noRestarts({ cluster }: World): Promise<void> {
  const restarted = (await Promise.all(roles.map((role) => cluster.pods(role)))).flat().filter(({ restarts }) => restarts > 0);
  if (restarted.length > 0) throw new Error(`restarted: ${restarted.map(({ name }) => name)}`);
}

/** Nobody copies: the bookies wait, serve, and say why. */
async function withoutAutorecovery(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.scale('bookie', 3);
  await halfway(world);
  await cluster.scale('autorecovery', 0);
  const reason = await world.until('the bookie says that nobody copies', 120_000, async () => {
    const { heldUpBy } = (await world.members()).get(bookie(4)) ?? {};
    return heldUpBy?.includes('autorecovery') && heldUpBy;
  });
  await world.until('its log says so as well', 90_000, async () => (await cluster.log(bookie(4))).includes(reason));
  await cluster.scale('autorecovery', 1);
  const beganMs = performance.now();
  await world.until('both pods are gone', 180_000, async () => (await cluster.pods('bookie')).length === 3);
  const goneAfter = seconds(beganMs);
  await world.whole();
  return `it said "${reason}", and both were gone ${goneAfter} after somebody copied again`;
}

/** As when two nodes are drained: the second bookie may go when the first is back. */
async function evictions(world: World): Promise<string> {
  const { cluster } = world;
  if (!(await cluster.evict(bookie(4)))) throw new Error('the first eviction is refused');
  if (await cluster.evict(bookie(3))) throw new Error('two may go at once');
  const beganMs = performance.now();
  await world.until('the second may go', 120_000, () => cluster.evict(bookie(3)));
  const allowedAfter = seconds(beganMs);
  if (!(await cluster.pods('bookie')).find(({ name }) => name === bookie(4))?.isReady) throw new Error('the second went before the first was back');
  await world.until('both are back', 120_000, () => world.isRolledOut());
  await world.whole();
  return `the second went ${allowedAfter} after the first`;
}

/** No bookies at all is a cluster that rests, not five that leave. */
async function rest(world: World): Promise<string> {
  await world.cluster.scale('bookie', 0);
  await world.until('all bookies have ended', 60_000, async () => (await world.cluster.pods('bookie')).length === 0);
  const leaving = [...(await world.members()).values()].filter(({ state }) => state === 'leaving' || state === 'left');
  if (leaving.length > 0) throw new Error(`${leaving.map(({ bookieId }) => bookieId)} began to leave`);
  await world.cluster.scale('bookie', 5);
  await world.until('all take entries', 120_000, async () => (await world.isRolledOut()) && (await world.areWritable(5)));
  // Without any bookie there was nowhere to store them.
  const refused = world.load.writer.errors.splice(0).length;
  await world.whole();
  return `${refused} publishes were refused meanwhile`;
}

async function reinstall(world: World): Promise<string> {
  await world.uninstall();
  const beganMs = performance.now();
  await world.cluster.install(world.values);
  await world.until('all are back', 180_000, async () => (await world.isRolledOut()) && (await world.areWritable(3)));
  const backAfter = seconds(beganMs);
  world.load.writer.errors.splice(0);
  await world.whole();
  return `all there again after ${backAfter}`;
}

/** The volumes of ZooKeeper and bookies live and die together: bookies do not take disks of another cluster for their own. */
async function forgottenMetadata(world: World): Promise<string> {
  const { cluster } = world;
  await world.finish();
  await world.uninstall();
  await cluster.deleteClaims(['daybook-zookeeper-0']);
  await cluster.install(world.values);
  const refusal = await world.until('bookies refuse, and say what to delete', 120_000, async () => {
    return lines(await cluster.log(bookie(0))).findLast((line) => line.includes('delete the volume claims'));
  });
  await world.clear();
  return `it said: ${refusal.slice(-300)}`;
}

/** Nobody leaves on a guess: without an answer a bookie ends as for a restart, and what it had is copied when it stays away. */
async function unansweredQuestion(world: World): Promise<string> {
  const { cluster } = world;
  const restartsAfter: string[] = [];
  for (const mood of ['forbidding', 'silent'] as const) {
    cluster.misfortunes?.api(mood);
    const beganMs = performance.now();
    await cluster.deletePod(bookie(2));
    await world.until(
      'the bookie has ended',
      35_000,
      async () => !(await cluster.pods('bookie')).some((pod) => pod.name === bookie(2) && pod.isTerminating),
    );
    restartsAfter.push(`${seconds(beganMs)} (${mood})`);
    await world.until('it is back', 90_000, () => world.isRolledOut());
  }
  await world.until(
    'the bookie that could not ask shows it',
    60_000,
    async () => (await world.metric(bookie(2), 8000, 'daybook_bookie_scale_known')) === 0,
  );
  await cluster.scale('bookie', 4);
  await world.until('the bookie ends although it has not left', 45_000, async () => (await cluster.pods('bookie')).length === 4);
  if (!(await cluster.log(bookie(4))).includes('cannot determine whether')) throw new Error('it did not warn');
  cluster.misfortunes?.api('well');
  await world.until('what it had is copied', 180_000, async () => (await world.ledgersOf(bookie(4))).length === 0);
  await world.whole();
  return `ended after ${restartsAfter.join(' and ')}, copies made again`;
}

/** The last word wins, whoever said it: `kubectl scale`, or a changed value. */
async function lastWord(world: World): Promise<string> {
  const { cluster } = world;
  const seen: string[] = [];
  for (const helm of cluster.helms) {
    await cluster.scale('bookie', 5);
    await cluster.install({ ...world.values, 'autorecovery.lostBookieRecoveryDelay': 301 + seen.length }, helm);
    if ((await cluster.replicas('bookie')) !== 5) throw new Error(`${helm} put the number of bookies back`);
    await cluster.install({ ...world.values, 'bookie.replicas': 4 }, helm);
    if ((await cluster.replicas('bookie')) !== 4) throw new Error(`${helm} did not take the new value`);
    await cluster.install(world.values, helm);
    seen.push(helm);
  }
  return `as scaled with ${seen.join(' and ')}`;
}

/** Clients that come while brokers are replaced find one that answers. */
async function brokerUpdate(world: World): Promise<string> {
  const { cluster, load } = world;
  const beganMs = performance.now();
  const before = load.writer.disconnects.length;
  let connections = 0;
  const headers = { connection: 'close', authorization: `Bearer ${await world.token()}` };
  await cluster.install({ ...world.values, 'broker.config.managedLedgerMaxEntriesPerLedger': 49_000 + Math.round(Math.random() * 900) });
  const isOver = world
    .until('all brokers are new', 180_000, () => world.isRolledOut())
    .finally(() => {
      connections *= -1;
    });
  while (connections >= 0) {
    const answer = await fetch(`${cluster.url}/admin/v2/brokers/health`, { headers });
    await answer.text();
    connections++;
    await pause(50);
  }
  await isOver;
  // Told to go elsewhere, or to come again in a moment.
  const rough = load.writer.disconnects.slice(before).filter((reason) => !/^1001|response: 503/.test(reason));
  if (rough.length > 0) throw new Error(`connections were broken: ${rough}`);
  await world.whole();
  return `${-connections} new connections, none refused; longest pause of the writer ${load.writer.longestGapMs(beganMs).toFixed(0)} ms`;
}

/** The namespace enforces the standard `restricted`, or the player does. */
async function restricted(world: World): Promise<string> {
  const counts = await Promise.all(roles.map(async (role) => `${(await world.cluster.pods(role)).length} ${role}`));
  return `admitted: ${counts.join(', ')}`;
}

/** A kubelet that was restarted tells a pod a second time that it ends. */
async function toldTwice(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.scale('bookie', 3);
  await halfway(world);
  const again =
    "for (const id of fs.readdirSync('/proc').filter(Number)) if (+id !== process.pid && fs.readFileSync('/proc/' + id + '/comm', 'utf8') === 'node\\n') process.kill(id)";
  for (let times = 0; times < 2; times++) await cluster.exec(bookie(4), ['node', '-e', again]);
  await waitUntilGone(world);
  await world.whole();
  return 'it went on leaving';
}

/** A pod that is deleted in its first second ends, and not after its time of a day. */
async function toldWhileStarting(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.scale('bookie', 5);
  await world.until('a new pod is made', 30_000, async () => (await cluster.pods('bookie')).length === 5);
  const beganMs = performance.now();
  await cluster.scale('bookie', 3);
  await world.until('both pods are gone', 120_000, async () => (await cluster.pods('bookie')).length === 3);
  const goneAfter = seconds(beganMs);
  await world.whole();
  return `gone after ${goneAfter}`;
}

/** Two processes that take the same name for their own would write over each other. */
async function missingAddress(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.install({ ...world.values, 'extraEnv[0].name': 'DAYBOOK_ADVERTISED_ADDRESS', 'extraEnv[0].value': '$(NOT_THERE):8080' });
  const refusal = await world.until('the new broker refuses to start', 60_000, async () => {
    for (const { name, restarts } of await cluster.pods('broker')) if (restarts > 0) return lines(await cluster.log(name)).at(-1);
    return undefined;
  });
  await world.settle(3);
  return `it said: ${refusal.slice(0, 300)}`;
}

/** A node is gone and its volume cannot move yet: nothing is copied before the delay, and in the end every copy is there. */
async function lostNode(world: World): Promise<string> {
  const { cluster } = world;
  const beganMs = performance.now();
  cluster.misfortunes?.loseNode(bookie(2), 60_000);
  while (performance.now() - beganMs < 25_000) {
    if ((await world.marks()) > 0) throw new Error(`ledgers are marked for repair after ${seconds(beganMs)}, before the delay is over`);
    await pause(1_000);
  }
  await world.until('copies are made', 60_000, async () => (await world.marks()) > 0 || (await world.ledgersOf(bookie(2))).length === 0);
  const copiedAfter = seconds(beganMs);
  await world.until('the bookie is back', 120_000, () => world.isRolledOut());
  await world.whole();
  return `copying began after ${copiedAfter}, with a delay of 30 s`;
}

interface PlayedRow {
  title: string;
  /** How many bookies it begins with; none: with an empty cluster. */
  bookies?: number;
  values?: Values;
  /** Only where the cluster is played. */
  needsMisfortunes?: boolean;
  play: Row;
}

/** So that something can happen while copies are on their way. */
const slowly: Values = { 'autorecovery.config.replicationRateByBytes': 1_000_000 };

export const rows: ReadonlyMap<number, PlayedRow> = new Map<number, PlayedRow>([
  [1, { title: 'install without values', play: install }],
  [2, { title: 'ZooKeeper is a minute late', play: lateZooKeeper }],
  [3, { title: 'scale 5 to 3', bookies: 5, play: shrink }],
  [4, { title: 'back to 5 on old volumes', bookies: 3, play: grow }],
  [5, { title: 'back to 5 on new volumes', bookies: 3, play: growWithoutVolumes }],
  [6, { title: 'back to 5 while two leave', bookies: 5, values: slowly, play: changeOfMind }],
  [7, { title: 'bookies killed while they leave', bookies: 5, values: slowly, play: cutOff }],
  [8, { title: 'no autorecovery while two leave', bookies: 5, values: slowly, play: withoutAutorecovery }],
  [9, { title: 'upgrade of everything', bookies: 5, play: upgrade }],
  [10, { title: 'two evictions', bookies: 5, play: evictions }],
  [11, { title: 'one volume lost', bookies: 3, play: loseVolume }],
  [12, { title: 'fewer bookies than copies', bookies: 3, play: tooFew }],
  [13, { title: 'to 0 and back', bookies: 5, play: rest }],
  [14, { title: 'uninstall, install', bookies: 3, play: reinstall }],
  [15, { title: 'install without the volume of ZooKeeper', bookies: 3, play: forgottenMetadata }],
  [
    16,
    {
      title: 'the API server is unreachable',
      bookies: 5,
      values: { 'autorecovery.lostBookieRecoveryDelay': 10 },
      needsMisfortunes: true,
      play: unansweredQuestion,
    },
  ],
  [17, { title: 'kubectl scale, then helm upgrade', bookies: 3, play: lastWord }],
  [18, { title: 'update of the brokers', bookies: 3, play: brokerUpdate }],
  [19, { title: 'Pod Security Standard restricted', bookies: 3, play: restricted }],
  [20, { title: 'told twice to end', bookies: 5, values: slowly, play: toldTwice }],
  [21, { title: 'no address to be reached at', bookies: 3, play: missingAddress }],
  [22, { title: 'a node is lost', bookies: 5, values: { 'autorecovery.lostBookieRecoveryDelay': 30 }, needsMisfortunes: true, play: lostNode }],
  [23, { title: 'told to end while it starts', bookies: 3, play: toldWhileStarting }],
]);
