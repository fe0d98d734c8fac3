import type { JobList } from '../../src/answers.ts';
import { type Live, useLiveResult } from './live.ts';
import { adminPath, call } from './rest.ts';

const pageSize = 50;
/** One request reads only a part of a long queue. A page that is not full goes on for so long. */
const fillMaxMs = 1500;

export interface Queue {
  readonly topic: string;
  readonly name: string;
}

/** What the address of a queue's page asks for. An empty text is absent. */
export interface JobQuery {
  readonly state: string;
  readonly search: string;
  readonly after: string;
}

export function jobsPath({ topic, name }: Queue, ...below: readonly string[]): string {
  return adminPath(topic, 'subscription', name, 'jobs', ...below);
}

export function withoutBlanks(query: Partial<JobQuery>): Record<string, string> {
  return Object.fromEntries(Object.entries(query).filter(([, value]) => value !== ''));
}

export function useJobs(queue: Queue, query: JobQuery): Live<JobList> {
  const pathOf = (after: string, count: number): string =>
    `${jobsPath(queue)}?${new URLSearchParams(withoutBlanks({ ...query, after }))}&count=${count}`;
  const first = pathOf(query.after, pageSize);
  return useLiveResult(first, async (signal) => {
    const untilMs = performance.now() + fillMaxMs;
    let list = await call<JobList>(first, { signal });
    while (list.next !== undefined && list.jobs.length < pageSize && performance.now() < untilMs) {
      const more = await call<JobList>(pathOf(list.next, pageSize - list.jobs.length), { signal });
      list = { ...more, jobs: [...list.jobs, ...more.jobs] };
    }
    // A job that has changed its state between two requests can be in both responses.
    return { ...list, jobs: [...new Map(list.jobs.map((job) => [job.id, job])).values()] };
  });
}
