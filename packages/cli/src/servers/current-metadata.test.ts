import { metadataErrors } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { serveAcrossRollbacks } from './current-metadata.ts';

const fail = () => Promise.reject(metadataErrors.UNAVAILABLE('a test'));

function setUp() {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  return { clock, serve: (start, options) => queue.complete(serveAcrossRollbacks({ clock, logger: silentLogger }, start, options)) };
}

t.test('the first start is repeated until its timeout', async (t) => {
  for (const startTimeoutMs of [0, 1_000]) {
    const { clock, serve } = setUp();
    await t.rejects(serve(fail, { startTimeoutMs }), { code: 'METADATA_UNAVAILABLE' });
    t.equal(clock.monoMs(), startTimeoutMs);
  }
});

t.test('a failure while shutting down starts nothing', async (t) => {
  const { clock, serve } = setUp();
  const start = t.captureFn(async () => ({ onEnd: fail }));
  await t.rejects(serve(start, { ended: clock.sleep(100) }), { code: 'METADATA_UNAVAILABLE' });
  t.equal(start.calls.length, 1);
});
