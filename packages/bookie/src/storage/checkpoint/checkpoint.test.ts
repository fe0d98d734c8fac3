import { diskErrors } from '@daybook/runtime';
import t from 'tap';
import type { Bookie } from '../../bookie-api.ts';
import { SimBookie, smallBypass } from '../../testing/sim-bookie.ts';
import { replaceFile } from '../files/replace-file.ts';

/** A second call repairs it. */
const flipCopy = (sim: SimBookie, directory: string) => sim.disk.flipBit(`${directory}/lastMark`, 9, 0);

function denySpaceForCopies(sim: SimBookie, directory: string): void {
  sim.disk.beforeOperation = ({ kind, path }) => {
    if (kind === 'write' && path.startsWith(directory) && path.includes('lastMark')) throw diskErrors.FULL(path);
  };
}

t.test('startup does not fall back to the outdated copy of a full journal directory', async (t) => {
  const sim = new SimBookie({ limits: { journalBypass: smallBypass } });
  await sim.start();
  denySpaceForCopies(sim, '/data/journal');
  t.equal(await sim.append({ ledger: 1, first: 0, count: 1, bytes: 2000 }), 'OK');
  flipCopy(sim, '/data/ledgers');
  await t.rejects(sim.restart('none'), { code: 'BOOKIE_CHECKPOINT_CORRUPT' });
  flipCopy(sim, '/data/ledgers');
  await sim.restart('none');
  t.equal((await sim.read(1, [0])).code, 'OK');
  await sim.close();
});

t.test('startup needs the copy in a journal directory that is one of several ledger directories', async (t) => {
  const sim = new SimBookie({ config: { journalDirectories: ['/data/a'], ledgerDirectories: ['/data/a', '/data/b'] } });
  await sim.start();
  sim.faults.set('/data/b', 'read only');
  await sim.append({ ledger: 1, first: 0, count: 1 });
  await sim.flush();
  sim.faults.clear();
  flipCopy(sim, '/data/a');
  await t.rejects(sim.restart('none'), { code: 'BOOKIE_CHECKPOINT_CORRUPT' });
});

/** Only the ledger directory has the newest checkpoint. Replay from the previous one puts other entries at the end of the open log. */
async function crashBetweenCopies(): Promise<SimBookie> {
  const sim = new SimBookie();
  await sim.start();
  await sim.append({ ledger: 2, first: 0, count: 5 });
  await sim.flush();
  await sim.append({ ledger: 2, first: 5, count: 5 });
  const open = sim.disk.open.bind(sim.disk);
  sim.disk.open = (path, options) => (path === '/data/journal/lastMark.new' ? new Promise(() => undefined) : open(path, options));
  void (sim.bookie as Bookie).flush();
  await sim.queue.runFor(1000);
  await sim.append({ ledger: 1, first: 0, count: 5 });
  sim.disk.crash({ keep: 'none' });
  return sim;
}

for (const isFull of [false, true]) {
  t.test(`a newer copy that one startup could not read hides nothing from the next (disk full: ${isFull})`, async (t) => {
    for (let crashAt = 0, hasCrashed = true; hasCrashed; crashAt++) {
      const sim = await crashBetweenCopies();
      flipCopy(sim, '/data/ledgers');
      const damaged = Buffer.from(sim.disk.peek('/data/ledgers/lastMark') as Buffer);
      const starting = sim.begin();
      sim.disk.crashAfter(crashAt, { keep: 'all' });
      if (isFull) denySpaceForCopies(sim, '/data');
      await sim.settle(starting);
      hasCrashed = sim.disk.isDead;
      if (sim.disk.peek('/data/ledgers/lastMark')?.equals(damaged)) flipCopy(sim, '/data/ledgers');
      await sim.restart('all');
      await sim.queue.runFor(3000);
      t.same([(await sim.read(1, [4])).code, (await sim.read(2, [7])).code], ['OK', 'OK'], `crash at step ${crashAt}`);
      await sim.close();
    }
  });
}

t.test('a startup that rejects an outdated copy changes neither the checkpoint nor the logs', async (t) => {
  const sim = new SimBookie();
  await sim.start();
  await sim.append({ ledger: 1, first: 0, count: 5 });
  await sim.flush();
  const outdated = Buffer.from(sim.disk.peek('/data/journal/lastMark') as Buffer);
  await sim.append({ ledger: 1, first: 5, count: 5 });
  await sim.restart('none');
  await sim.close();
  await sim.queue.complete(replaceFile(sim.stoppedDisk(), '/data/journal', 'lastMark', outdated));
  flipCopy(sim, '/data/ledgers');
  await t.rejects(sim.restart('all'), { code: 'BOOKIE_JOURNAL_MISSING' });
  flipCopy(sim, '/data/ledgers');
  await sim.restart('all');
  t.equal((await sim.read(1, [9])).code, 'OK');
  await sim.close();
});
