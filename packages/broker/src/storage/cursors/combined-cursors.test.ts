import * as fc from 'fast-check';
import t from 'tap';
import { Answers, LogWorld, readAll, smallOptions } from '../testing/log-world.ts';

const entriesCount = 30;
const size = 3;
const indexes = [0, 1, 2];
const part = fc.record({ entry: fc.nat(entriesCount - 1), some: fc.option(fc.subarray(indexes, { minLength: 1 }), { nil: undefined }) });
const step = fc.record({ kind: fc.constantFrom('ack', 'ack', 'upTo', 'unack', 'unack', 'like'), on: fc.nat(1), part });

t.test('acknowledgements are taken back and copied → each cursor agrees with a set of messages', async (t) => {
  const world = new LogWorld();
  const log = await world.settle(world.broker().logs.open('tenant/ns/persistent/topic', { ...smallOptions, entriesPerLedgerMax: 7 }));
  log.keepAfter = log.beforeFirst;
  new Answers(log);
  for (let count = 0; count < entriesCount; count++) log.append(Buffer.from('x'));
  await world.runFor(5000);
  const positions = (await world.settle(readAll(log))).map(({ position }) => position);
  const property = fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
    const cursors = ['a', 'b'].map((name) => log.openTransientCursor(name, log.beforeFirst));
    const models = [new Set(), new Set()];
    for (const { kind, on, part } of steps) {
      const cursor = cursors[on];
      const model = models[on];
      const position = positions[part.entry];
      const messages = (part.some ?? indexes).map((index) => part.entry * size + index);
      if (kind === 'ack') cursor.acknowledgePart(position, part.some ?? indexes, size);
      if (kind === 'upTo') cursor.acknowledgeUpTo(position);
      if (kind === 'unack') cursor.unacknowledge(position, part.some, size);
      if (kind === 'like') cursor.acknowledgeLike(cursors[1 - on]);
      const added = { ack: messages, upTo: Array((part.entry + 1) * size).keys(), like: models[1 - on], unack: [] }[kind];
      for (const message of added) model.add(message);
      if (kind === 'unack') for (const message of messages) model.delete(message);
      const pending = positions.map((at) => cursor.unacknowledgedPart(at, size, { countMax: size }));
      const expected = positions.map((_, entry) => indexes.filter((index) => !model.has(entry * size + index)));
      if (JSON.stringify(pending) !== JSON.stringify(expected) || cursor.backlog !== expected.filter(({ length }) => length > 0).length) return false;
    }
    return true;
  });
  t.equal(positions.length, entriesCount);
  await t.resolves(fc.assert(property, { numRuns: 300 }));
  await world.end();
});
