import t from 'tap';
import { inOneSlice, inSlices, noteTraffic, takeTurn } from './time-slices.ts';

/** Each step takes one millisecond, and the test ends the turns of the event loop. */
function loop() {
  let nowMs = 0;
  const tasks = [];
  const steps = [];
  const pauses = [];
  const sleep = (ms) => {
    pauses.push(ms);
    return Promise.resolve();
  };
  const clock = { monoMs: () => nowMs, endOfTurn: (task) => tasks.push(task), sleep };
  function* work(name, count) {
    for (let index = 1; ; index++) {
      nowMs++;
      steps.push(name);
      if (index === count) return name;
      yield;
    }
  }
  /** `busyMs`: other work in each turn. */
  const turns = (busyMs = 0) => {
    const all = [steps.splice(0).join('')];
    while (tasks.length > 0) {
      nowMs += busyMs;
      tasks.shift()();
      all.push(steps.splice(0).join(''));
    }
    return busyMs > 0 ? all.join('.') : all.filter(Boolean);
  };
  return { clock, work, turns, pauses, advance: (ms) => (nowMs += ms) };
}

t.test('owners take turns, and the jobs of one owner run in order', async (t) => {
  const { clock, work, turns } = loop();
  const results = [inSlices(clock, 'one', work('a', 4)), inSlices(clock, 'one', work('b', 2)), inSlices(clock, 'two', work('x', 2))];
  t.same(turns(), ['aa', 'ax', 'ax', 'bb']);
  t.same(await Promise.all(results), ['a', 'b', 'x']);
});

t.test('many short jobs share one slice per turn', async (t) => {
  const { clock, work, turns } = loop();
  for (const name of 'abcde') void inOneSlice(clock, 'one', () => work(name, 1).next());
  t.same(turns(), ['ab', 'cd', 'e']);
});

t.test('a failure ends only its own job, and a job may start another', async (t) => {
  const { clock } = loop();
  await t.rejects(
    inOneSlice(clock, 'one', () => JSON.parse('{')),
    SyntaxError,
  );
  t.equal(await inOneSlice(clock, 'one', () => inOneSlice(clock, 'one', () => 7)), 7);
});

t.test('while turns are busy, a burst waits for up to eight of them, and a few jobs for none', async (t) => {
  const { clock, work, turns } = loop();
  for (const name of 'abcdefgh') void inOneSlice(clock, 'one', () => work(name, 1).next());
  t.equal(turns(5), 'ab.........cd.ef.gh.');
});

function addBurst({ clock, work }) {
  for (const name of 'abcdefghij') void inOneSlice(clock, 'one', () => work(name, 1).next());
}

t.test("a burst has shorter slices for a second after another owner's traffic", async (t) => {
  const slicesAfter = async (ageMs) => {
    const scene = loop();
    noteTraffic(scene.clock, 'two');
    scene.advance(ageMs);
    addBurst(scene);
    const slices = [];
    for (let round = 0; round < 10; round++) slices.push(...(await scene.turns()));
    return slices.join(' ');
  };
  t.equal(await slicesAfter(0), 'ab c d e f gh ij');
  t.equal(await slicesAfter(1000), 'ab cd ef gh ij');
});

t.test("an owner's own traffic does not slow its burst", async (t) => {
  const scene = loop();
  noteTraffic(scene.clock, 'one');
  addBurst(scene);
  noteTraffic(scene.clock, 'one');
  t.equal(scene.turns().join(' '), 'ab cd ef gh ij');
});

t.test('busy turns of a burst are followed by pauses for a bystander, but the burst does not starve', async (t) => {
  const scene = loop();
  noteTraffic(scene.clock, 'two');
  addBurst(scene);
  const slices = [];
  for (const busyMs of [5, 40, 3, 3]) {
    slices.push(...scene.turns(busyMs).split('.').filter(Boolean));
    await Promise.resolve();
  }
  t.same(scene.pauses, [12, 30, 6, 6], 'the first turn includes the step that ended the slice');
  t.same(slices, ['ab', 'cd']);
});

t.test('with a bystander, admitted work gets its estimated time, however short the turns are', async (t) => {
  const { clock, turns, pauses } = loop();
  noteTraffic(clock, 'two');
  let admitted = 0;
  for (let index = 0; index < 40; index++) void takeTurn(clock, 'one', 4).then(() => admitted++);
  for (let round = 0; round < 3; round++) await turns();
  t.equal(admitted, 3);
  t.strictSame(pauses, [8, 8, 8]);
});
