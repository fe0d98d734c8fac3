import { mock } from 'node:test';
import t from 'tap';
import { TokenRenewal } from './token-renewal.js';

const tokenUntil = (minutes: number) => `x.${btoa(JSON.stringify({ exp: minutes * 60 }))}.x`;

t.test('token renewal: nobody gives out tokens for a moment → asked again before the old one ends; not after the socket is gone', async (t) => {
  mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 0 });
  t.teardown(() => mock.timers.reset());
  const pass = async (minutes: number) => {
    for (let i = 0; i < minutes * 60; i++) {
      mock.timers.tick(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const [first, second] = [tokenUntil(10), tokenUntil(20)];
  let askedCount = 0;
  const next = async () => {
    if (askedCount++ === 0) throw new Error('nobody there');
    return second;
  };
  const shown: unknown[] = [];
  const renewal = new TokenRenewal({ send: (frame) => void shown.push(JSON.parse(String(frame))) }, first, next);
  await pass(7);
  t.equal(askedCount, 0);
  await pass(3);
  t.same(shown, [{ type: 'authenticate', token: second }]);
  renewal.stop();
  await pass(20);
  t.equal(askedCount, 2);
});
