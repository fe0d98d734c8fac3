import { type ReactElement, type ReactNode, useMemo } from 'react';
import type { JobDetails } from '../../src/answers.ts';
import { jobsPath, type Queue } from '../api/jobs.ts';
import { useLive } from '../api/live.ts';
import { bytesOf } from '../api/messages.ts';
import { Code, dump } from '../ui/code.tsx';
import { bytes, count, time, withVisibleControls } from '../ui/format.ts';
import { Failure, Panel } from '../ui/parts.tsx';
import { TopicLink } from '../ui/topic-link.tsx';
import { distance, JobActs, jobStates, StateBadge, useHeld, useNowMs } from './job-parts.tsx';

type Fact = readonly [name: string, value: ReactNode];

/** One job in any state. */
export function JobPage({ queue, id }: { queue: Queue; id: string }): ReactElement {
  const { data, error } = useLive<JobDetails>(jobsPath(queue, id));
  const [job, hold] = useHeld(data);
  return (
    <>
      <div className="title">
        <h1>Job {withVisibleControls(id)}</h1>
        {job !== undefined && (
          <>
            <StateBadge state={job.state} />
            <div className="end">
              <JobActs queue={queue} job={job} onOpenChange={hold} />
            </div>
          </>
        )}
      </div>
      <Failure error={error} />
      {job !== undefined && (job.publishTime === undefined ? <p className="note">Its message is no longer stored.</p> : <Contents job={job} />)}
    </>
  );
}

function Contents({ job }: { job: JobDetails }): ReactElement {
  const { reason, properties = {} } = job;
  return (
    <div className="job-details">
      <div>
        <Panel title="Job">
          <Facts facts={factsOf(job, useNowMs())} />
        </Panel>
        {Object.keys(properties).length > 0 && (
          <Panel title="Properties">
            <Facts facts={Object.entries(properties)} />
          </Panel>
        )}
      </div>
      <div>
        {reason !== undefined && (
          <Panel title="Why it last failed">
            <p className="job-failure">{withVisibleControls(reason)}</p>
          </Panel>
        )}
        <Payload job={job} />
      </div>
    </div>
  );
}

function factsOf(job: JobDetails, nowMs: number): Fact[] {
  const when = (at: string | undefined): string | undefined => at && `${time(at)} (${distance(at, nowMs)})`;
  return [
    ['Key', job.key],
    ['Sent', when(job.publishTime)],
    [jobStates[job.state].event, when(job.time)],
    ['Failed attempts', job.failures === undefined ? undefined : count(job.failures)],
    [job.state === 'running' ? 'Runs on' : 'Prefetched by', job.consumer],
    ['Dead-letter topic', job.deadLetterTopic && <TopicLink key="letters" topic={job.deadLetterTopic} />],
    ['Size', job.size === undefined ? undefined : bytes(job.size)],
  ];
}

function Facts({ facts }: { facts: readonly Fact[] }): ReactElement {
  return (
    <dl className="facts">
      {facts.map(
        ([name, value]) =>
          value !== undefined && (
            <div key={name}>
              <dt>{withVisibleControls(name)}</dt>
              <dd>{typeof value === 'string' ? withVisibleControls(value) : value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

function Payload({ job: { text, base64, size } }: { job: JobDetails }): ReactElement {
  const { shown, shownBytes } = useMemo(() => {
    const octets = text === undefined ? bytesOf(base64 ?? '') : new TextEncoder().encode(text);
    return { shown: text === undefined ? dump(octets) : withVisibleControls(text), shownBytes: octets.length };
  }, [text, base64]);
  return (
    <Panel title="Payload" actions={shownBytes < (size ?? 0) && <small className="muted">Only the first {bytes(shownBytes)} are shown.</small>}>
      {shown === '' ? <p className="empty">{size === undefined ? 'It cannot be read.' : 'It is empty.'}</p> : <Code label="Payload" text={shown} />}
    </Panel>
  );
}
