import { Broken, bookie, seconds, type World } from '../world.ts';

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
export async function shrink(world: World): Promise<string> {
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

/** On their old volumes, without any command, both take entries and new ledgers use them. */
export async function grow(world: World): Promise<string> {
  await haveLeft(world);
  const beganMs = performance.now();
  await world.cluster.scale('bookie', 5);
  await world.until('both take entries', 120_000, () => world.areWritable(5));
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
export async function changeOfMind(world: World): Promise<string> {
  await world.cluster.scale('bookie', 3);
  const left = await halfway(world);
  const beganMs = performance.now();
  await world.cluster.scale('bookie', 5);
  await world.until('both take entries again', 180_000, async () => (await world.isRolledOut()) && (await world.areWritable(5)));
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

/** Both draining bookies are killed: what they had is copied from elsewhere, and both count as left. */
export async function cutOff(world: World): Promise<string> {
  await world.cluster.scale('bookie', 3);
  const left = await halfway(world);
  await Promise.all([3, 4].map((ordinal) => world.cluster.signal(bookie(ordinal), 'KILL')));
  const beganMs = performance.now();
  await world.until('both pods are gone', 60_000, async () => (await world.cluster.pods('bookie')).length === 3);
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

/** With three copies three bookies are needed: the third stays, serves and says why, until it is wanted again. */
export async function tooFew(world: World): Promise<string> {
  await world.cluster.scale('bookie', 2);
  const reason = await world.until('the bookie says what holds it up', 90_000, async () => (await world.members()).get(bookie(2))?.heldUpBy);
  await world.until('its log says so as well', 90_000, async () => (await world.cluster.log(bookie(2))).includes(reason));
  if ((await world.cluster.pods('bookie')).length !== 3) throw new Error('it ended all the same');
  await world.cluster.scale('bookie', 3);
  const beganMs = performance.now();
  await world.until('it takes entries again', 180_000, async () => (await world.isRolledOut()) && (await world.areWritable(3)));
  const backAfter = seconds(beganMs);
  await world.whole();
  return `it said "${reason}", and was back ${backAfter} after it was wanted`;
}

/** Their volumes were deleted after they had left: they begin anew, without any command. */
export async function growWithoutVolumes(world: World): Promise<string> {
  await haveLeft(world);
  await world.cluster.deleteClaims([bookie(3), bookie(4)]);
  const beganMs = performance.now();
  await world.cluster.scale('bookie', 5);
  await world.until('both take entries', 120_000, () => world.areWritable(5));
  const writableAfter = seconds(beganMs);
  await world.whole();
  return `writable after ${writableAfter}`;
}

/** Nobody copies: the bookies wait, serve, and say why. */
export async function withoutAutorecovery(world: World): Promise<string> {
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

/** No bookies at all is a cluster that rests, not five that leave. */
export async function rest(world: World): Promise<string> {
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

/** A kubelet that was restarted tells a pod a second time that it ends. */
export async function toldTwice(world: World): Promise<string> {
  const { cluster } = world;
  await cluster.scale('bookie', 3);
  await halfway(world);
  for (let times = 0; times < 2; times++) await cluster.signal(bookie(4), 'TERM');
  await waitUntilGone(world);
  await world.whole();
  return 'it went on leaving';
}

/** A pod that is deleted in its first second ends, and not after its time of a day. */
export async function toldWhileStarting(world: World): Promise<string> {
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
