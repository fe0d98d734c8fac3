import t from 'tap';
import { logName, logOptions, TopicWorld } from '../subscriptions/testing/topic-world.ts';
import { ParticipantState } from './participant-state.ts';
import { StateLog } from './state-log.ts';

async function newOwner(world) {
  const ledgers = world.logsOfBroker();
  const log = await world.complete(ledgers.open(logName, logOptions));
  return (state) => world.complete(StateLog.open({ clock: world.clock }, log, state, (all) => all.set('owner', `${all.get('owner')}+`)));
}

function counter() {
  return {
    sum: 0,
    appliedCount: 0,
    apply([amount]) {
      this.sum += amount;
      this.appliedCount++;
    },
    snapshot() {
      return [[this.sum]];
    },
  };
}

t.test('recovery reads a bounded tail, and former owners can neither write nor reopen', async (t) => {
  const world = await TopicWorld.open();
  const openAsFirst = await newOwner(world);
  const first = await openAsFirst(counter());
  for (let count = 0; count < 500; count++) {
    first.add([1, 'x'.repeat(20_000)]);
    await world.complete(first.flush());
  }
  const recovered = counter();
  await (await newOwner(world))(recovered);
  t.equal(recovered.sum, 500);
  t.ok(recovered.appliedCount < 60, `${recovered.appliedCount} records were replayed`);
  await t.rejects(world.complete(first.flush()), { code: 'TOPIC_UNAVAILABLE' });
  await t.rejects(openAsFirst(counter()), { code: /MANAGED_LEDGER/ });
});

t.test('format 1 is read; a torn snapshot is ignored; aborted entries are forgotten with their ledger', async (t) => {
  const world = await TopicWorld.open();
  const start = { ledgerId: 0, entryId: -1 };
  const { log } = await (await newOwner(world))(new ParticipantState(start));
  for (const entry of [
    '{"version":1,"snapshot":{"index":0,"count":1},"records":[{"type":"aborted","word":[4,1,-2147483648]}]}',
    '{"version":1,"records":[{"type":"published","id":"0:1","fingerprint":"0/7","position":{"ledgerId":5,"entryId":2}}]}',
    '{"version":1,"snapshot":{"index":0,"count":2},"records":[]}',
    '{"version":1,"records":[{"type":"ended","id":"0:1","outcome":"aborted"}]}',
  ])
    log.append(Buffer.from(entry));
  await world.advance(100);
  const state = new ParticipantState(start);
  await (await newOwner(world))(state);
  t.same(
    [...state.aborted.after(start)],
    [
      { ledgerId: 4, entryId: 63 },
      { ledgerId: 5, entryId: 2 },
    ],
  );
  state.apply({ type: 'checkpoint', upTo: { ledgerId: 6, entryId: 0 }, firstLedgerId: 5 });
  t.same([...state.aborted.words()], [[5, 0, 4]]);
});
