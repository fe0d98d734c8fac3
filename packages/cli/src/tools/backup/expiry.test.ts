import { MemoryObjectStore } from '@daybook/broker/testing';
import t from 'tap';
import { startDaybook } from '../../test-broker/index.ts';
import { BrokerCalls } from './broker-calls.ts';
import { Repository } from './repository.ts';
import { restoreBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { namespace, silent, topics } from './testing/site.ts';

async function start(t) {
  const daybook = await startDaybook({ settings: { defaultRetentionTimeInMinutes: 0 } });
  t.teardown(() => daybook.close());
  const calls = new BrokerCalls({ url: daybook.url, retryFor: 10 });
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"messages":[{"payload":"x"}]}' };
  return { daybook, calls, publish: () => fetch(`${daybook.url}/topics/${topics}/a`, request), stats: () => calls.json('GET', `${topics}/a/stats`) };
}

t.test('the hold of an abandoned backup survives a restart, and then lapses', async (t) => {
  const { daybook, calls, publish, stats } = await start(t);
  await calls.json('PUT', `${topics}/a`, { keeps: 'the topic' });
  await publish();
  await calls.onTopic('PUT', 'a', 'holds/abandoned');
  await daybook.restart();
  await stats();
  await daybook.advance('14 minutes');
  t.ok((await stats()).storageSize > 0);
  await daybook.advance('5 minutes');
  t.equal((await stats()).storageSize, 0);
});

t.test('the TTL expires the backlog of an old backup, unless it is left out', async (t) => {
  const from = await start(t);
  const parts = { repository: new Repository(new MemoryObjectStore()), progress: silent };
  await from.calls.json('PUT', `${topics}/a/subscription/s`);
  await from.calls.json('POST', `${namespace}/messageTTL`, 60);
  await from.calls.json('POST', `${topics}/a/messageTTL?messageTTL=60`);
  await from.publish();
  await takeBackup({ ...parts, calls: from.calls });
  for (const withoutTtl of [false, true]) {
    const { daybook, calls, stats } = await start(t);
    await daybook.advance('2 minutes');
    await restoreBackup({ ...parts, calls, withoutTtl });
    t.equal((await stats()).subscriptions.s.msgBacklog, Number(withoutTtl));
  }
});
