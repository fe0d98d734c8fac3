import { type DepartureReason, Departures } from '@daybook/metadata';
import { type BookieId, bookieId } from '@daybook/proto';
import { below } from '@daybook/runtime';
import type { BookieNode } from './bookie-node.ts';
import type { ClientRun, Script } from './client-node.ts';
import type { Losses } from './losses.ts';
import { expected } from './workload.ts';
import type { World } from './world.ts';

/** How long somebody waits for a bookie to leave before the next one is asked. */
const patienceMs = { from: 500, to: 20_000 };

/**
 * Asks bookies to leave while everything else goes wrong: some are wanted again on the way, some are killed, two may leave at once. One that has left loses its
 * disks at that very moment, which nobody may notice: that is what `left` promises.
 */
export function departingScript(world: World, losses: Losses): Script {
  return async (run) => {
    const departures = new Departures(run.store, run.clock);
    while (world.phase === 'safety') {
      await run.clock.sleep(run.random.between(200, 3_000));
      const node = world.bookies[below(run.random, world.bookies.length)] as BookieNode;
      if (node.isLost || node.state !== 'up') continue;
      await askToLeave(run, departures, { node, losses, world });
    }
    // Whatever is left of these wishes, also by an earlier life of this script.
    for (let isDone = false; !isDone; await run.clock.sleep(300)) isDone = await stayAll(departures, losses);
  };
}

interface Asked {
  node: BookieNode;
  losses: Losses;
  world: World;
}

async function askToLeave(run: ClientRun, departures: Departures, { node, losses, world }: Asked): Promise<void> {
  const id = bookieId(node.name);
  const { clock, random } = run;
  const reason: DepartureReason = random.chance(0.5) ? 'operator' : 'scale-down';
  const endMs = clock.monoMs() + random.between(patienceMs.from, patienceMs.to);
  const killAtMs = random.chance(0.3) ? clock.monoMs() + random.between(0, 8_000) : Number.POSITIVE_INFINITY;
  try {
    await departures.begin(id, reason);
    run.note(`${id} shall leave (${reason})`);
    while (clock.monoMs() < endMs && world.phase === 'safety') {
      await clock.sleep(200);
      if (clock.monoMs() > killAtMs) {
        node.kill();
        await clock.sleep(random.between(0, 2_000));
        node.start();
        break;
      }
      if ((await departures.read(id))?.state !== 'left') continue;
      if (losses.hasLeft(node)) return;
      break;
    }
    await departures.cancel(id);
    run.note(`${id} shall stay`);
  } catch (error) {
    expected(error);
  }
}

/** False while the store cannot be asked. */
async function stayAll(departures: Departures, losses: Losses): Promise<boolean> {
  try {
    const isLost = (id: BookieId) => losses.lost?.name === id;
    for (const { bookieId: id } of await departures.list()) if (!isLost(id)) await departures.cancel(id);
    return true;
  } catch (error) {
    expected(error);
    return false;
  }
}
