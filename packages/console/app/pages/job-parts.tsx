import { type ReactElement, useEffect, useState } from 'react';
import type { Job, JobState } from '../../src/answers.ts';
import { jobsPath, type Queue } from '../api/jobs.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { duration, time } from '../ui/format.ts';
import { Badge, type Tone } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';

/* What the list of a queue's jobs and the page of one job share. */

/** `event` is what happens, or has happened, at a job's `time`. */
export const jobStates: Readonly<Record<JobState, { title: string; tone: Tone; event: string }>> = {
  running: { title: 'Running', tone: 'good', event: 'Times out' },
  retrying: { title: 'Retrying', tone: 'warn', event: 'Next try' },
  waiting: { title: 'Waiting', tone: 'quiet', event: 'Due' },
  delayed: { title: 'Delayed', tone: 'accent', event: 'Due' },
  dead: { title: 'Dead', tone: 'bad', event: 'Given up' },
  cancelled: { title: 'Cancelled', tone: 'quiet', event: 'Cancelled' },
  finished: { title: 'Finished', tone: 'good', event: 'Finished' },
};

export function StateBadge({ state }: { state: JobState }): ReactElement {
  return <Badge tone={jobStates[state].tone}>{state}</Badge>;
}

export function useNowMs(): number {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks((ticks) => ticks + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

/** Such as `in 5 min`. A time that a date cannot hold is shown as it is. */
export function distance(at: string, nowMs: number): string {
  const ms = Math.round((Date.parse(at) - nowMs) / 1000) * 1000;
  if (Number.isNaN(ms)) return time(at);
  if (ms === 0) return 'just now';
  return ms > 0 ? `in ${duration(ms)}` : `${duration(-ms)} ago`;
}

/** Keeps showing a value while a dialog is open, because the dialog would leave the page together with its job. */
export function useHeld<T>(value: T): [shown: T, hold: (isHeld: boolean) => void] {
  const [held, setHeld] = useState<{ value: T }>();
  const shown = held === undefined ? value : held.value;
  return [shown, (isHeld) => setHeld(isHeld ? { value: shown } : undefined)];
}

const cancelled: Readonly<Partial<Record<JobState, string>>> = {
  finished: 'The job had already finished.',
  cancelled: 'The job was already cancelled.',
};
const run: Readonly<Partial<Record<JobState, string>>> = {
  delayed: 'The job is due now.',
  retrying: 'The job is due now.',
  dead: 'The job is on its way back to the queue.',
};

interface JobActsProps {
  queue: Queue;
  job: Pick<Job, 'id' | 'state'>;
  onOpenChange(isOpen: boolean): void;
}

export function JobActs({ queue, job: { id, state }, onOpenChange }: JobActsProps): ReactElement | null {
  if (!useMayChange() || state in cancelled) return null;
  return (
    <div className="acts">
      {state in run && (
        <FormDialog
          opener="Run now"
          title={`Run the job ${id} now?`}
          description={
            <p>
              {state === 'dead'
                ? 'It returns to the queue, with all of its retries.'
                : 'It no longer waits for its time, and goes to the next free worker.'}
            </p>
          }
          submit="Run the job"
          ifUnknown="The job may be due already. Look at its state before you repeat the request."
          onOpenChange={onOpenChange}
          act={async (_fields, attempt) => {
            const before = await attempt.send<{ state: JobState }>(jobsPath(queue, id, 'run'), 'POST');
            return run[before.state] ?? `Nothing was changed, because the job is ${before.state}.`;
          }}
        />
      )}
      <FormDialog
        opener="Cancel"
        title={`Cancel the job ${id}?`}
        description={<p>The subscription {queue.name} does not deliver it again. Work that a worker has already done is not undone.</p>}
        submit="Cancel the job"
        dismiss="Keep it"
        isDangerous
        ifUnknown="The job may have been cancelled. Repeating the request is safe."
        onOpenChange={onOpenChange}
        act={async (_fields, attempt) => {
          const before = await attempt.send<{ state: JobState }>(jobsPath(queue, id, 'cancel'), 'POST');
          return cancelled[before.state] ?? (before.state === 'running' ? 'Cancelled the job while it was running.' : 'Cancelled the job.');
        }}
      />
    </div>
  );
}
