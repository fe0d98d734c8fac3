import type { ReactElement, ReactNode } from 'react';
import type { Job } from '../../src/answers.ts';
import type { Queue } from '../api/jobs.ts';
import { bytes, count, time, withVisibleControls } from '../ui/format.ts';
import { type Column, Table } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { distance, JobActs, jobStates, StateBadge, useNowMs } from './job-parts.tsx';

interface JobTableProps {
  queue: Queue;
  jobs: readonly Job[];
  empty: ReactNode;
  linkOf(id: string): string;
  onOpenChange(isOpen: boolean): void;
}

export function JobTable({ queue, jobs, empty, linkOf, onOpenChange }: JobTableProps): ReactElement {
  const nowMs = useNowMs();
  const columns: Column<Job>[] = [
    { name: 'State', cell: ({ state }) => <StateBadge state={state} /> },
    { name: 'Job and key', cell: (job) => <Name job={job} link={linkOf(job.id)} /> },
    { name: 'Payload', cell: (job) => <Payload job={job} /> },
    { name: 'Failures', isNumber: true, cell: ({ failures }) => failures !== undefined && <span data-failures={failures}>{count(failures)}</span> },
    { name: 'Times', cell: (job) => <Times job={job} nowMs={nowMs} /> },
  ];
  if (useMayChange()) columns.push({ name: 'Actions', cell: (job) => <JobActs {...{ queue, job, onOpenChange }} /> });
  return <Table label={`Jobs of ${queue.name}`} columns={columns} rows={jobs} keyOf={({ id }) => id} empty={empty} />;
}

function Name({ job: { id, key }, link }: { job: Job; link: string }): ReactElement {
  return (
    <>
      <a className="job-id" href={link}>
        {id}
      </a>
      {key !== undefined && <bdi className="job-line">{withVisibleControls(key)}</bdi>}
    </>
  );
}

function Payload({ job: { text, size, reason } }: { job: Job }): ReactElement {
  const otherwise = size === undefined ? 'unreadable' : size === 0 ? 'empty' : `${bytes(size)} of binary data`;
  return (
    <>
      {text ? <span className="job-payload">{withVisibleControls(text)}</span> : <span className="muted">{otherwise}</span>}
      {reason !== undefined && <span className="job-reason">{withVisibleControls(reason)}</span>}
    </>
  );
}

function Times({ job, nowMs }: { job: Job; nowMs: number }): ReactElement {
  const line = (event: string, at: string, className: string): ReactElement => (
    <span className={`job-line ${className}`} title={time(at)}>
      {event} {distance(at, nowMs)}
    </span>
  );
  return (
    <>
      {job.time !== undefined && line(jobStates[job.state].event, job.time, '')}
      {job.state !== 'dead' && line('Sent', job.publishTime, 'muted')}
      {job.state === 'running' && job.consumer && <span className="job-line muted">Runs on {withVisibleControls(job.consumer)}</span>}
    </>
  );
}
