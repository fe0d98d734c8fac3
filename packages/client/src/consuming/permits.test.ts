import t from 'tap';
import { Permits } from './permits.ts';

const idle = { waitingCount: 0, takersCount: 0 };

t.test('permits: nothing is known of the messages → few at first; small ones → as many as wanted, asked for in large steps', async (t) => {
  const permits = new Permits(1_000);
  t.equal(permits.next(idle), 16);
  t.equal(permits.next(idle), 0);
  permits.used(100);
  t.equal(permits.next({ waitingCount: 1, takersCount: 0 }), 984);
  for (let i = 0; i < 400; i++) permits.used(100);
  t.equal(permits.next(idle), 0, 'more than half are still open');
  for (let i = 0; i < 200; i++) permits.used(100);
  t.equal(permits.next(idle), 601);
  permits.reset();
  t.equal(permits.next(idle), 1_000);
});

t.test('permits: large messages → no more than the memory holds; one always', async (t) => {
  const permits = new Permits(1_000);
  permits.next(idle);
  permits.reset();
  permits.used(4 * 1024 * 1024);
  permits.reset();
  t.equal(permits.next(idle), 8);
  permits.reset();
  permits.used(100 * 1024 * 1024);
  permits.reset();
  t.equal(permits.next(idle), 1);
});

t.test('permits: none ahead → one for each call that waits', async (t) => {
  const permits = new Permits(0);
  t.equal(permits.next(idle), 0);
  t.equal(permits.next({ waitingCount: 0, takersCount: 2 }), 2);
  t.equal(permits.next({ waitingCount: 0, takersCount: 2 }), 0);
});
