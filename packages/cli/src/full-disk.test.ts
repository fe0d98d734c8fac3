import { execFileSync } from 'node:child_process';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { Daybook, temporaryFolder } from './testing/run-daybook.ts';

const readyPattern = /Daybook is ready: (http:\/\/[\d.]+:\d+)/;

function mountTmpfs(folder: string): boolean {
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'none', folder], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

const folder = temporaryFolder(t);
const skip = mountTmpfs(folder) ? false : 'mounting a small file system is not allowed here';

t.test('daybook standalone: its disk is filled to the brim, then everything consumed → it stores messages again by itself', { skip }, async (t) => {
  const start = (port = '0'): Daybook =>
    new Daybook(['standalone', '--port', port, '--data', folder, '--log-level', 'error', '--set', 'diskCheckIntervalMs=1000']);
  let standalone = start();
  t.teardown(async () => {
    await standalone.end('SIGKILL');
    execFileSync('umount', [folder], { stdio: 'ignore' });
  });
  const url = await standalone.printed(readyPattern);
  const isReady = async (): Promise<boolean> => (await fetch(`${url}/readyz`)).ok;
  for (const round of [1, 2]) {
    const client = new Client({ url });
    t.teardown(() => client.close());
    await client.admin.put('persistent/public/default/full/subscription/s').catch(() => undefined);
    const producer = client.producer('full');
    let stored = 0;
    let isFull = false;
    const text = 'x'.repeat(60_000);
    const fill = async (): Promise<void> => {
      while (!isFull) {
        await producer.send(text).then(
          () => stored++,
          () => undefined,
        );
      }
    };
    const filling = Promise.all(Array.from({ length: 20 }, fill));
    // Garbage from the previous round can fill the disk for a moment, until it is collected.
    await until(async () => stored > 100 && !(await isReady()), 'more than 100 messages have filled the disk');
    isFull = true;
    if (round === 2) {
      await standalone.end('SIGKILL');
      standalone = start(new URL(url).port);
      await standalone.printed(readyPattern);
    }
    const consumer = client.consumer('full', 's');
    let received = 0;
    const receiving = (async () => {
      for await (const message of consumer) {
        message.ack();
        received++;
      }
    })();
    await until(() => received >= stored, 'all is read');
    t.ok(received > 100, `round ${round}: ${received} messages`);
    await until(isReady, 'messages are stored again');
    await filling;
    await producer.send('at last');
    await producer.close();
    await consumer.close();
    await receiving;
  }
});
