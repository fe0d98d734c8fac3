import t from 'tap';
import { flushAtEndOfTurn } from './turn-flush.ts';

function loop() {
  const tasks = [];
  const endTurn = () => {
    for (const task of tasks.splice(0)) task();
  };
  return { clock: { endOfTurn: (task) => tasks.push(task) }, endTurn };
}

t.test('a stage runs in the same turn as the stages that feed it, and after all of them', async (t) => {
  const { clock, endTurn } = loop();
  const ran = [];
  flushAtEndOfTurn(clock, () => flushAtEndOfTurn(clock, () => ran.push('journal')));
  flushAtEndOfTurn(clock, () => ran.push('second writer'));
  t.same(ran, []);
  endTurn();
  t.same(ran, ['second writer', 'journal']);
});

t.test('a task that keeps adding itself does not hold the event loop', async (t) => {
  const { clock, endTurn } = loop();
  let count = 0;
  const again = () => ++count < 6 && flushAtEndOfTurn(clock, again);
  flushAtEndOfTurn(clock, again);
  endTurn();
  t.equal(count, 4);
  endTurn();
  t.equal(count, 6);
});

t.test('the tasks after one that throws run in the next turn', async (t) => {
  const { clock, endTurn } = loop();
  const ran = [];
  flushAtEndOfTurn(clock, () => JSON.parse('{'));
  flushAtEndOfTurn(clock, () => ran.push('queued'));
  t.throws(endTurn, SyntaxError);
  endTurn();
  flushAtEndOfTurn(clock, () => ran.push('later'));
  endTurn();
  t.same(ran, ['queued', 'later']);
});
