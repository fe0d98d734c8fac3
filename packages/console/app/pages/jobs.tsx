import { type ReactElement, useState } from 'react';
import type { Job, JobList, JobState } from '../../src/answers.ts';
import { useLive } from '../api/live.ts';
import { adminPath } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { count, time, withVisibleControls } from '../ui/format.ts';
import { Badge, type Column, Failure, Table, type Tone } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import './jobs.css';

const shownMax = 50;
const states: Readonly<Record<JobState, { tone: Tone; timeLabel: string }>> = {
  running: { tone: 'good', timeLabel: 'times out' },
  retrying: { tone: 'warn', timeLabel: 'next try' },
  waiting: { tone: 'quiet', timeLabel: 'due' },
  delayed: { tone: 'accent', timeLabel: 'due' },
};

interface JobsProps {
  topic: string;
  name: string;
}

/** Listing the jobs of a subscription reads its backlog, so that happens only on request. */
export function useJobs({ topic, name }: JobsProps) {
  const [isShown, setShown] = useState(false);
  const [state, setState] = useState<JobState>();
  const path = `${adminPath(topic, 'subscription', name, 'jobs')}?count=${shownMax}${state === undefined ? '' : `&state=${state}`}`;
  const { data, error, isPlaceholderData } = useLive<JobList>(path, isShown);
  return { isShown, setShown, state, setState, list: isShown ? data : undefined, error, isPlaceholderData };
}

export function countText({ counts, lowerBounds }: JobList, state: JobState): string {
  return `${lowerBounds.includes(state) ? 'at least ' : ''}${count(counts[state])}`;
}

export function Jobs({ topic, name, jobs }: JobsProps & { jobs: ReturnType<typeof useJobs> }): ReactElement {
  const { isShown, setShown, state, setState, list, error, isPlaceholderData } = jobs;
  return (
    <>
      <div className="job-states">
        <button type="button" className="button" aria-expanded={isShown} onClick={() => setShown(!isShown)}>
          Jobs
        </button>
        {list !== undefined &&
          (Object.keys(states) as JobState[]).map((one) => (
            <button key={one} type="button" className="button" aria-pressed={one === state} onClick={() => setState(one === state ? undefined : one)}>
              {`${countText(list, one)} ${one}`}
            </button>
          ))}
        {list?.jobs.length === shownMax && <small className="muted">The first {shownMax} are shown.</small>}
        {isShown && <Failure error={error} />}
      </div>
      {list !== undefined && <JobTable {...{ topic, name }} jobs={list.jobs} empty={isPlaceholderData ? 'Loading…' : emptyText(list, state)} />}
    </>
  );
}

function emptyText({ lowerBounds }: JobList, state: JobState | undefined): string {
  const isPartial = state === undefined ? lowerBounds.length > 0 : lowerBounds.includes(state);
  return `No ${state ?? ''} jobs${isPartial ? ' in the part of the backlog that was read' : ''}.`;
}

const columns: readonly Column<Job>[] = [
  { name: 'Job', cell: ({ id }) => <span className="name job-text">{id}</span> },
  { name: 'State', cell: ({ state }) => <Badge tone={states[state].tone}>{state}</Badge> },
  { name: 'Key', isExtra: true, cell: ({ key = '' }) => <span className="job-text">{withVisibleControls(key)}</span> },
  { name: 'Failed attempts', isNumber: true, cell: ({ failures }) => count(failures) },
  { name: 'Last reason', cell: ({ reason = '' }) => <span className="job-text">{withVisibleControls(reason)}</span> },
  { name: 'Time', isExtra: true, cell: (job) => job.time && `${states[job.state].timeLabel} ${time(job.time)}` },
  { name: 'Consumer', isExtra: true, cell: ({ consumer }) => consumer },
];

function JobTable({ topic, name, jobs, empty }: JobsProps & { jobs: readonly Job[]; empty: string }): ReactElement {
  const action: Column<Job> = { name: 'Action', cell: ({ id }) => <CancelJob {...{ topic, name, id }} /> };
  return (
    <Table label={`Jobs of ${name}`} columns={useMayChange() ? [...columns, action] : columns} rows={jobs} keyOf={({ id }) => id} empty={empty} />
  );
}

function CancelJob({ topic, name, id }: JobsProps & { id: string }): ReactElement {
  return (
    <FormDialog
      opener="Cancel"
      title={`Cancel the job ${id}?`}
      description={<p>The subscription {name} does not deliver it again. Work that a consumer has already done is not undone.</p>}
      submit="Cancel the job"
      isDangerous
      ifUnknown="The job may have been cancelled. Repeating the request is safe."
      act={async (_fields, attempt) => {
        const { state } = await attempt.send<{ state: string }>(adminPath(topic, 'subscription', name, 'jobs', id, 'cancel'), 'POST');
        return state === 'finished' ? 'The job had already finished.' : `Cancelled a ${state} job.`;
      }}
    />
  );
}
