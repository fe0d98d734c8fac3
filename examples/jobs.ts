/**
 * A queue of jobs: workers share them, what fails is tried again with growing pauses, and a page shows how far each is.
 *
 *     npm run example jobs                        (then open http://127.0.0.1:3000)
 *     DAYBOOK_URL=http://127.0.0.1:8080 npm run example jobs
 */
import { setTimeout } from 'node:timers/promises';
import { Client } from '@daybook/client';
import { startJobPage } from './jobs/job-page.ts';
import { JobQueue, startWorker } from './jobs/job-queue.ts';
import { brokerUrl, closeAtEnd, listen } from './surroundings.ts';

const client = new Client(await brokerUrl());
closeAtEnd(client);
const page = await startJobPage(client);
const queue = new JobQueue(client);
for (const name of ['beach.jpg', 'harbour.jpg', 'sunset.jpg', 'friends.jpg', 'train.jpg', 'dinner.jpg']) await queue.add(name);

// Your work goes here. This one takes a while, and fails now and then.
void startWorker(client, async () => {
  await setTimeout(500 + Math.random() * 2_000);
  if (Math.random() < 0.4) throw new Error('simulated failure');
});
console.log(`Add jobs and watch them at ${await listen(page)}`);
