import { Client } from '@daybook/client';
import { until, withoutChromium } from '@daybook/runtime/testing';
import { startDaybook } from 'daybook/testing';
import t, { type Test } from 'tap';
import { startJobPage } from './jobs/job-page.ts';
import { JobQueue, type JobState, startWorker } from './jobs/job-queue.ts';
import { listen } from './surroundings.ts';
import { brokenPost } from './testing/broken-post.ts';
import { openBrowser } from './testing/browser.ts';

/** Each job fails as often as is said for its name. */
async function jobPage(t: Test, failures: Readonly<Record<string, number>>) {
  const daybook = await startDaybook({ memory: true });
  t.teardown(() => daybook.close());
  const client = new Client(daybook.url);
  t.teardown(() => client.close());
  const server = await startJobPage(client);
  const url = await listen(server, 0);
  t.teardown(() => server.closeAllConnections());
  t.teardown(() => server.close());
  const failuresLeft = new Map(Object.entries(failures));
  void startWorker(client, async ({ name }) => {
    const left = failuresLeft.get(name) as number;
    failuresLeft.set(name, left - 1);
    if (left > 0) throw new Error('bad luck');
  });
  return { daybook, url };
}

t.test('jobs: the broker refuses the job → 503 with the reason, and the page stays up', async (t) => {
  const { daybook, url } = await jobPage(t, { first: 0 });
  const post = (name: string) => fetch(`${url}/jobs`, { method: 'POST', body: name });
  t.equal((await post('first')).status, 202);
  t.ok((await fetch(`${daybook.url}/admin/v2/persistent/public/default/jobs/terminate`, { method: 'POST' })).ok);
  const refused = await post('second');
  t.equal(refused.status, 503);
  t.match(await refused.text(), /terminated/);
  t.equal((await fetch(url)).status, 200);
});

t.test('jobs: added before any worker has started → done after a restart', async (t) => {
  const daybook = await startDaybook({ memory: true });
  t.teardown(() => daybook.close());
  const client = new Client(daybook.url);
  t.teardown(() => client.close());
  const queue = new JobQueue(client);
  await queue.add('first');
  await daybook.restart();
  await queue.add('second');
  await daybook.advance('1 minute');
  const done: string[] = [];
  void startWorker(client, async ({ name }) => void done.push(name), { concurrency: 1 });
  await until(() => done.includes('second'));
  t.same(done, ['first', 'second']);
});

t.test('jobs: what fails is tried again later, then given up, and can be tried again by hand', async (t) => {
  const { daybook, url } = await jobPage(t, { good: 0, flaky: 2, bad: 4 });
  const seen = new Map<string, JobState>();
  const states = (await fetch(`${url}/states`)).body?.pipeThrough(new TextDecoderStream()) as ReadableStream<string>;
  void (async () => {
    for await (const events of states) {
      for (const [, data = ''] of events.matchAll(/^data: (.*)$/gm)) {
        const job = JSON.parse(data) as JobState;
        seen.set(job.name, job);
      }
    }
  })().catch(() => {});
  const becomes = async (name: string, state: Partial<JobState>) => {
    while (seen.get(name)?.state !== state.state) {
      await daybook.advance('1 second');
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    t.match(seen.get(name), state);
  };

  await brokenPost(`${url}/jobs`);
  for (const name of ['good', 'flaky', 'bad']) t.equal((await fetch(`${url}/jobs`, { method: 'POST', body: name })).status, 202);
  await becomes('good', { state: 'done', tries: 1 });
  await becomes('flaky', { state: 'done', tries: 3 });
  await becomes('bad', { state: 'given up', tries: 4, error: 'bad luck' });
  t.equal((await fetch(`${url}/jobs/${seen.get('bad')?.id}`, { method: 'POST' })).status, 202);
  await becomes('bad', { state: 'done', tries: 1 });
  t.same([...seen.keys()].sort(), ['bad', 'flaky', 'good'], 'the broken request added no job');
  t.equal((await fetch(`${url}/jobs/nobody`, { method: 'POST' })).status, 404);
});

t.test('jobs: the page takes jobs, shows how far they are, and tries again what was given up', { skip: withoutChromium }, async (t) => {
  const { daybook, url } = await jobPage(t, { 'beach.jpg': 4 });
  const page = await (await openBrowser(t))(url);
  await page.getByLabel('New job').fill('beach.jpg');
  await page.getByRole('button', { name: 'Add' }).click();
  const row = page.getByRole('row', { name: 'beach.jpg' });
  const again = page.getByRole('button', { name: 'Try again' });
  for (; !(await again.isVisible()); await row.waitFor()) await daybook.advance('1 second');
  t.match(await row.textContent(), /given up \(bad luck\)4/);
  await again.click();
  await page.getByRole('cell', { name: 'done' }).waitFor();
});
