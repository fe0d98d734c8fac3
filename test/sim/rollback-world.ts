import type { ManagedLedger } from '@daybook/broker';
import { reconcile } from '@daybook/broker/internal';
import { startAutoRecovery } from '@daybook/ledger/repair';
import { type MetadataStore, paths } from '@daybook/metadata';
import { acceptRollback, callRoll, RollbackGuard, readRollback } from '@daybook/metadata/internal';
import type { Position } from '@daybook/proto';
import { below } from '@daybook/runtime';
import { repairBookieLimits } from './bookie-node.ts';
import type { ClientNode, ClientRun, Script } from './client-node.ts';
import { partsOf } from './losses.ts';
import { drawFaults, Nemesis, noFaultPlan } from './nemesis.ts';
import { expected } from './workload.ts';
import { World, type WorldOptions } from './world.ts';

const logNames = ['early', 'idle', 'late'].map((topic) => `public/default/persistent/${topic}`);
const livenessMs = 120_000;

/** What clients were told, and what reconciliations reported. */
class Promises {
  /** Acknowledged messages, by their positions. */
  readonly owed = new Map<string, { log: string; text: string; ledgerId: number }>();
  /** A new owner can deliver a message before its writer gets the receipt. */
  readonly consumed = new Set<string>();
  readonly textAt = new Map<string, string>();
  /** Ledgers whose labels no bookie had copied. Their messages stay on the bookies, outside their topics. */
  readonly unlabelled = new Set<number>();
  hasSnapshot = false;
}

const keyOf = ({ ledgerId, entryId }: Position | { ledgerId: number; entryId: number }): string => `${ledgerId}:${entryId}`;

/**
 * The metadata is replaced by an older copy, under running processes or stopped ones, among the usual faults. No
 * acknowledged message may be lost unless it was consumed, no position may be used twice, and every log must be readable
 * to its end. In some seeds nothing is rolled back, and then no process may claim that it was.
 */
export async function runRollbackWorld(options: WorldOptions): Promise<World> {
  const world = new World(options);
  const { random, history, tree } = world;
  history.dropCheckers();
  world.bookieLimits = repairBookieLimits;
  world.collectsGarbage = true;
  // With five or more, a new ledger's keepers and its ensemble differ much.
  for (let i = 1; i <= (options.seed % 3 === 0 ? 7 : 4); i++) world.addBookie(`b${i}`);
  const promises = new Promises();
  const quorum = { ensembleSize: 3, writeQuorumSize: 2 + below(random, 2), ackQuorumSize: 2 };
  const logOptions = {
    ...quorum,
    entriesPerLedgerMax: 10 + below(random, 40),
    bytesPerLedgerMax: 40_000,
    rolloverTimeMinMs: 0,
    rolloverTimeMaxMs: 60_000,
  };
  for (const name of ['br1', 'br2']) addGuarded(world, name, brokerScript(world, promises, logOptions));
  addGuarded(world, 'ar', autoRecoveryScript);
  world.addClient('operator', operatorScript(world, promises), { isService: true });
  await world.boot();
  const faults = drawFaults(random.fork('faults'));
  const nemesis = new Nemesis(world, { ...faults, bitRot: 0, badStart: 0, diskTrouble: 0, disk: noFaultPlan.disk });
  for (const client of world.clients) client.start();
  nemesis.start();
  let isRolledBack = false;
  tree.onChange = (path) => {
    if (path === paths.rollback.marker && !isRolledBack) history.violate('false alarm', 'a rollback was declared without one');
  };
  await world.runUntil(() => false, random.between(1_000, 6_000));
  const snapshot = tree.snapshot();
  promises.hasSnapshot = true;
  await world.runUntil(() => false, random.between(4_000, 15_000));
  // Losing changes that no bookie has seen is indistinguishable from their never having happened.
  if (random.chance(0.85) && world.bookies.every(({ name }) => tree.updatesSince(snapshot, `${paths.rollback.allProgress}/${name}`) > 1)) {
    tree.goAway();
    if (random.chance(0.4)) stopEverything(world);
    await world.runUntil(() => false, random.between(100, 3_000));
    if (random.chance(0.3)) delayBookies(world);
    history.note('nemesis', 'the metadata is rolled back');
    isRolledBack = true;
    tree.rollBack(snapshot, (task) => world.queue.schedule(world.sessionTimeoutMs, task, 'restored sessions expire'));
    for (const client of world.clients) if (client.state === 'off') client.start();
  }
  await world.runUntil(() => false, random.between(2_000, 20_000));
  nemesis.heal();
  const isResolved = () => tree.tree.get(paths.rollback.marker) === undefined;
  await world.runUntil(() => false, 12_000);
  if (!(await world.runUntil(isResolved, livenessMs))) history.violate('liveness', 'the rollback was not reconciled');
  await world.runUntil(() => false, 3_000);
  world.phase = 'liveness';
  for (const client of world.clients) client.kill();
  const reader = world.addClient('reader', readerScript(world, promises, logOptions));
  reader.start();
  if (!(await world.runUntil(() => reader.state === 'done', livenessMs))) history.violate('liveness', 'a log cannot be read to its end');
  return world;
}

function stopEverything(world: World): void {
  for (const bookie of world.bookies) bookie.kill();
  for (const client of world.clients) client.kill();
}

/** Running bookies reach the metadata only after their restored registrations have expired, so none answers a roll call. */
function delayBookies({ bookies, clients, queue, random, sessionTimeoutMs }: World): void {
  // A broker that kept running would notice the lower id counter.
  for (const client of clients) client.kill();
  for (const { session, clock } of bookies) {
    session?.inner.suspend();
    const resume = () => void (clock.state === 'running' && session?.inner.resume());
    queue.schedule(random.between(sessionTimeoutMs, 3 * sessionTimeoutMs), resume, 'a late bookie reconnects');
  }
}

/** As the broker and autorecovery processes: waits for current metadata, and starts afresh after a rollback. */
function addGuarded(world: World, name: string, script: Script): void {
  const openStore: NonNullable<ClientNode['openStore']> = async (session, clock) => {
    const isCurrent = async () => (await callRoll(session, clock).then(() => readRollback(session))) === undefined;
    while (!(await isCurrent().catch(() => false))) await clock.sleep(300);
    const guard = new RollbackGuard(session, clock);
    void guard.halted.then(() => {
      if (node.clock !== clock) return;
      node.kill();
      void session.close();
      if (world.phase === 'safety') node.start();
    });
    return guard satisfies MetadataStore;
  };
  const node = world.addClient(name, script, { isService: true });
  node.openStore = openStore;
}

async function attempt<T>(run: ClientRun, task: () => Promise<T>): Promise<T | undefined> {
  try {
    return await task();
  } catch (error) {
    expected(error);
    run.note(error.message);
    return undefined;
  }
}

function brokerScript(world: World, promises: Promises, options: ManagedLedger['options']): Script {
  return async (run) => {
    const unanswered = new Map<ManagedLedger, string[]>();
    let count = 0;
    const serve = async (name: string): Promise<void> => {
      const log = await run.logs.open(name, options);
      // Subscriptions without acknowledgements do not survive a rollback, so nothing would keep a new log's messages.
      log.keepAfter = name === logNames[0] ? undefined : log.beforeFirst;
      const texts = unanswered.getOrInsertComputed(log, () => listen(world, promises, log));
      const cursor = await log.openCursor('subscription', log.beforeFirst);
      for (let rounds = name === logNames[1] ? 1 : 20; rounds > 0; rounds--) {
        for (let burst = below(run.random, 5); burst > 0 && !log.isFull; burst--) {
          const text = `${run.name}-${count++}`;
          log.append(Buffer.from(text));
          texts.push(text);
        }
        await run.clock.sleep(run.random.between(5, 150));
        if (name !== logNames[0] || run.random.chance(0.7)) continue;
        const entries = await log.read(cursor.markDelete, { entriesMax: 12, bytesMax: 16_384 });
        for (const { position } of entries) promises.consumed.add(keyOf(position));
        if (entries.length > 0) cursor.acknowledgeUpTo((entries.at(-1) as { position: Position }).position);
      }
    };
    for (;;) {
      await attempt(run, () => serve(logNames[below(run.random, promises.hasSnapshot ? 3 : 2)] as string));
      await run.clock.sleep(run.random.between(10, 400));
    }
  };
}

function listen(world: World, promises: Promises, log: ManagedLedger): string[] {
  const texts: string[] = [];
  log.listen({
    appended: (ledgerId, first, count) => {
      for (const [index, text] of texts.splice(0, count).entries()) {
        const key = keyOf({ ledgerId, entryId: first + index });
        if (promises.textAt.has(key)) world.history.violate('reuse', `position ${key} was given to ${promises.textAt.get(key)} and to ${text}`);
        promises.textAt.set(key, text);
        promises.owed.set(key, { log: log.name, text, ledgerId });
      }
    },
    failed: (count) => void texts.splice(0, count),
    fenced: () => undefined,
  });
  return texts;
}

const autoRecoveryScript: Script = async (run) => {
  const options = { lostBookieRecoveryDelaySeconds: 1, openLedgerRereplicationGracePeriodMs: 2_000, rwRereplicateBackoffMs: 500 };
  while ((await attempt(run, () => startAutoRecovery(partsOf(run), options))) === undefined) await run.clock.sleep(300);
  await new Promise(() => undefined);
};

/** Runs `daybook shell reconcile`, first as a dry run. The nemesis interrupts it like any other client. */
function operatorScript(world: World, promises: Promises): Script {
  return async (run) => {
    for (;;) {
      await run.clock.sleep(run.random.between(200, 4_000));
      await attempt(run, async () => {
        await acceptRollback(run.store);
        for (const isDryRun of [true, false]) {
          const result = await reconcile({ ...run, bookies: run.pool }, { isDryRun });
          for (const { ledgerId, log } of result?.unattached ?? []) if (log === undefined) promises.unlabelled.add(ledgerId);
          if (result !== undefined) world.history.note(run.name, JSON.stringify(result));
        }
      });
    }
  };
}

function readerScript(world: World, promises: Promises, options: ManagedLedger['options']): Script {
  return async (run) => {
    const readAll = async (name: string): Promise<true> => {
      const log = await run.logs.open(name, options);
      log.keepAfter = log.beforeFirst;
      for (let after = log.cursors.get('subscription')?.markDelete ?? log.beforeFirst; ;) {
        const entries = await log.read(after, { entriesMax: 50, bytesMax: 32_768 });
        if (entries.length === 0) return true;
        for (const { position, payload } of entries) {
          const key = keyOf(position);
          const text = payload.toString();
          if ((promises.textAt.get(key) ?? text) !== text) world.history.violate('reuse', `${key} holds ${text}, not ${promises.textAt.get(key)}`);
          if (promises.owed.get(key)?.log === name) promises.owed.delete(key);
          after = position;
        }
      }
    };
    for (const name of logNames) while ((await attempt(run, () => readAll(name))) === undefined) await run.clock.sleep(500);
    const isHeld = (ledgerId: number) => world.bookies.some(({ bookie }) => bookie?.ledgerIds().includes(ledgerId));
    for (const [key, { log, ledgerId }] of promises.owed)
      if (!promises.consumed.has(key) && !(promises.unlabelled.has(ledgerId) && isHeld(ledgerId)))
        world.history.violate('lost', `the acknowledged message ${key} of ${log} is not delivered`);
  };
}
