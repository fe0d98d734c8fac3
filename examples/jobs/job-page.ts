import { readFileSync } from 'node:fs';
import { createServer, type Server, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Client } from '@daybook/client';
import { JobQueue, type JobState, watchJobs } from './job-queue.ts';

/** Jobs that the page remembers. */
const jobsMax = 1_000;
const page = readFileSync(new URL('./page.html', import.meta.url));

/** A page with every job and how far it is (`/`), live (`/states`, server-sent events); `POST /jobs` adds one, `POST /jobs/ID` tries one again. */
export async function startJobPage(client: Client): Promise<Server> {
  const queue = new JobQueue(client);
  const jobs = new Map<string, JobState>();
  const watching = new Set<ServerResponse>();
  await watchJobs(client, (job) => {
    jobs.set(job.id, job);
    if (jobs.size > jobsMax) jobs.delete(jobs.keys().next().value as string);
    for (const response of watching) response.write(eventOf(job));
  });

  return createServer(async (request, response) => {
    const [, id] = /^\/jobs(?:\/([\w-]+))?$/.exec(request.url ?? '') ?? [];
    if (request.url === '/') response.writeHead(200, { 'content-type': 'text/html' }).end(page);
    else if (request.url === '/states') {
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      response.write([...jobs.values()].map(eventOf).join(''));
      watching.add(response);
      response.once('close', () => watching.delete(response));
    } else if (request.method === 'POST' && (id === undefined ? request.url === '/jobs' : jobs.has(id))) {
      try {
        const name = id === undefined ? await text(request) : (jobs.get(id) as JobState).name;
        const job = await queue.add(name, id);
        response.writeHead(202, { 'content-type': 'application/json' }).end(JSON.stringify(job));
      } catch (error) {
        response.writeHead(503, { 'content-type': 'text/plain' }).end((error as Error).message);
      }
    } else response.writeHead(404).end();
  });
}

function eventOf(job: JobState): string {
  return `data: ${JSON.stringify(job)}\n\n`;
}
