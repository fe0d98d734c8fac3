import t from 'tap';
import { Daybook, runDaybook, temporaryFolder } from '../../testing/run-daybook.ts';

t.test('daybook bench: done, or ended before → the topic that it made is gone', async (t) => {
  const broker = new Daybook(['standalone', '--port', '0', '--data', temporaryFolder(t), '--log-level', 'warn']);
  t.teardown(() => broker.end('SIGKILL'));
  const url = await broker.printed(/Daybook is ready: (http:\/\/[\d.]+:\d+)/);
  const topics = async () => (await fetch(`${url}/admin/v2/persistent/public/default`)).json();
  t.equal((await runDaybook(['bench', 'produce', '--url', url, '--warm-up', '0', '--seconds', '1'])).code, 0);
  t.same(await topics(), []);
  const endless = new Daybook(['bench', 'e2e', '--url', url, '--warm-up', '0', '--seconds', '1000']);
  t.teardown(() => endless.end('SIGKILL'));
  while (((await topics()) as string[]).length === 0) await new Promise((resolve) => setTimeout(resolve, 50));
  t.equal((await endless.end('SIGINT')).code, 1);
  t.same(await topics(), []);
});
