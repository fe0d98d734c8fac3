import { createServer } from 'node:net';
import t from 'tap';
import { advertised, advertisedAddress, chosenPort, reachable, withPort } from './free-port.ts';

t.test('chosenPort: 0 -> a free port; a free one -> that one', async (t) => {
  const port = await chosenPort('127.0.0.1', 0);
  t.ok(port > 0);
  t.equal(await chosenPort('127.0.0.1', port), port);
});

t.test('chosenPort: a port in use, an address of somebody else -> CLI_CANNOT_LISTEN with the reason', async (t) => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  await t.rejects(chosenPort('127.0.0.1', (server.address() as { port: number }).port), { code: 'CLI_CANNOT_LISTEN', message: /the port is in use/ });
  await t.rejects(chosenPort('192.0.2.1', 0), { code: 'CLI_CANNOT_LISTEN', message: /no such address/ });
});

t.test('reachable: how others get there', async (t) => {
  t.equal(reachable('127.0.0.1', 1), '127.0.0.1:1');
  t.equal(reachable('0.0.0.0', 1), '127.0.0.1:1');
  t.equal(reachable('::', 1), '127.0.0.1:1');
  t.equal(reachable('::1', 1), '[::1]:1');
  t.equal(reachable('broker.example', 1), 'broker.example:1');
});

t.test('advertised: on one address -> that one; on all -> it must be said, and other ports follow', async (t) => {
  t.equal(advertised({ host: '10.0.0.1' }, 1), '10.0.0.1:1');
  t.equal(advertised({ host: '0.0.0.0', advertisedAddress: 'b-0.bookies:7' }, 1), 'b-0.bookies:7');
  for (const host of ['0.0.0.0', '::'])
    t.throws(() => advertised({ host }, 1), { code: 'CLI_NO_ADVERTISED_ADDRESS', message: /--advertised-address/ });
  t.equal(withPort('b-0.bookies:7', 8000), 'b-0.bookies:8000');
  t.equal(withPort('[::1]:7', 8000), '[::1]:8000');
});

t.test('advertised address: a host and a port; templates that nobody filled in are refused', async (t) => {
  for (const good of ['10.0.0.1:8080', 'b-0.bookies.messages.svc:3181', '[fd00::1]:8080', 'localhost:0'])
    t.ok(advertisedAddress.safeParse(good).success, good);
  for (const bad of ['$(POD_IP):8080', ':8080', '10.0.0.1', 'fd00::1:8080', 'http://a:1', 'a b:1', ''])
    t.notOk(advertisedAddress.safeParse(bad).success, bad);
});
