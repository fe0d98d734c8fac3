import { metadataErrors } from '@daybook/metadata';
import type { BookieId } from '@daybook/proto';
import t from 'tap';
import { metadataOf, SimLedgers, unavailable } from './testing/sim-ledgers.ts';
import { whyNamed } from './why-named.ts';

const [b1, b2] = ['b1', 'b2'] as BookieId[] as [BookieId, BookieId];

t.test('whyNamed: a ledger names the bookie, wherever it comes in the listing → told; none does → undefined', async (t) => {
  const ledgers = new SimLedgers();
  t.equal(await whyNamed(ledgers, b1), undefined);
  for (let id = 0; id < 2_500; id++) ledgers.create(id, metadataOf([b2]));
  t.equal(await whyNamed(ledgers, b1), undefined);
  for (const id of [3, 2_400]) {
    ledgers.create(id, metadataOf([b2, b1]));
    t.equal(await whyNamed(ledgers, b1), `ledger ${id} references it`);
    ledgers.create(id, metadataOf([b2]));
  }
});

t.test('whyNamed: a record that cannot be read → may name it; the metadata fails on the way → an error, as nobody knows', async (t) => {
  const ledgers = new SimLedgers();
  for (let id = 0; id < 10; id++) ledgers.create(id, metadataOf([b2]));
  ledgers.onCall = ({ kind, ledgerId }) => {
    if (kind === 'read' && ledgerId === 4) throw metadataErrors.CORRUPT('/ledgers/4', 'torn');
  };
  t.match(await whyNamed(ledgers, b1), /ledger 4 cannot be read/);
  for (const failing of ['list', 'next', 'read'] as const) {
    ledgers.onCall = ({ kind }) => {
      if (kind === failing) throw unavailable();
    };
    await t.rejects(whyNamed(ledgers, b1), { code: 'METADATA_UNAVAILABLE' }, failing);
  }
});
