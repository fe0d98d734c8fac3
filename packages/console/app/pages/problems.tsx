import { useState } from 'react';
import type { Action, Problem, ProblemReport } from '../../src/diagnosis.ts';
import { unconsumedOf } from '../api/contents.ts';
import { redrive, redriveOutcome } from '../api/dead-letters.ts';
import { problemsPath, useProblems } from '../api/diagnosis.ts';
import { useStaleAgeMs } from '../api/live.ts';
import { call } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { count, duration, plural } from '../ui/format.ts';
import { Badge, Failure, sentence, type Tone } from '../ui/parts.tsx';
import { useAccess, useMayChange } from '../ui/rights.ts';
import { linkTo, linkToSubscription, linkToTopic } from '../ui/route.ts';
import { ClearBacklog, confirmGrowth, DeleteSubscription, Unconsumed } from './discard.tsx';
import './problems.css';

const tones: Readonly<Record<Problem['severity'], Tone>> = { critical: 'bad', warning: 'warn', info: 'accent' };
const shownAtFirst = 10;

function totalOf({ problems, omittedCount }: ProblemReport): number {
  return problems.length + omittedCount;
}

/** Beside the overview's entry in the navigation. */
export function ProblemCount() {
  const { data } = useProblems();
  const worst = data?.problems[0];
  return data === undefined || worst === undefined ? null : <span className={`count ${tones[worst.severity]}`}>{count(totalOf(data))}</span>;
}

/** One line on the cluster's state. Only a complete, current and empty report is healthy. */
export function Verdict() {
  const { data, error } = useProblems();
  const isStale = useStaleAgeMs() !== undefined;
  if (error !== null || isStale) return <p className="verdict warn">The cluster's state is unknown.</p>;
  if (data === undefined) return <p className="muted">Checking…</p>;
  const [worst] = data.problems;
  if (worst !== undefined) return <p className={`verdict ${tones[worst.severity]}`}>{plural(totalOf(data), 'problem')}</p>;
  if (data.incomplete.length > 0) return <p className="verdict warn">The check is incomplete.</p>;
  return <p className="verdict good">{data.scope === 'cluster' ? 'The cluster is healthy.' : 'No problems in the topics that you may use.'}</p>;
}

export function Problems() {
  const { data, error } = useProblems();
  const [isExpanded, setExpanded] = useState(false);
  if (data === undefined) return <Failure error={error} />;
  const { problems, omittedCount, incomplete, atMs } = data;
  const hiddenCount = isExpanded ? 0 : Math.max(0, problems.length - shownAtFirst);
  return (
    <>
      <Failure error={error} />
      {problems.length > 0 && (
        <section className="panel problem-list" aria-label="Problems">
          <ol>
            {problems.slice(0, problems.length - hiddenCount).map((problem) => (
              <ProblemItem key={keyOf(problem)} problem={problem} nowMs={atMs} />
            ))}
          </ol>
          {hiddenCount > 0 && (
            <button type="button" className="button" onClick={() => setExpanded(true)}>
              Show {count(hiddenCount)} more
            </button>
          )}
          {hiddenCount === 0 && omittedCount > 0 && (
            <p className="empty">
              {plural(omittedCount, 'lesser problem is', 'lesser problems are')} not listed. See{' '}
              <a href={linkTo(['subscriptions'])}>all subscriptions</a>.
            </p>
          )}
        </section>
      )}
      <Incomplete sources={incomplete} />
    </>
  );
}

export function Incomplete({ sources }: { sources: readonly string[] }) {
  if (sources.length === 0) return null;
  return (
    <div className="incomplete" role="status">
      <strong>Not checked</strong>
      <ul>
        {sources.map((source) => (
          <li key={source}>{sentence(source)}</li>
        ))}
      </ul>
    </div>
  );
}

/** Stays the same while a problem lasts, so that an open dialog survives a refresh. A tenant can reach several quotas. */
function keyOf({ kind, subject, summary }: Problem): string {
  return JSON.stringify([kind, subject, subject.tenant && summary]);
}

function ProblemItem({ problem, nowMs }: { problem: Problem; nowMs: number }) {
  const { severity, summary, cause, since, remedy } = problem;
  const actions = useMayChange() ? remedy.actions : [];
  const links = useLinks(problem);
  return (
    <li className={tones[severity]}>
      <header>
        <Badge tone={tones[severity]}>{severity}</Badge>
        <h2>{summary}</h2>
        {since !== null && <span className="muted">for {duration(Math.max(0, nowMs - since))}</span>}
      </header>
      <dl>
        <dt>Cause</dt>
        <dd>{sentence(cause)}</dd>
        <dt>Remedy</dt>
        <dd>
          <RemedyText text={remedy.text} /> {actions.length === 0 && remedy.command !== undefined && <code>{remedy.command}</code>}
        </dd>
      </dl>
      <div className="acts">
        {actions.map((action) => (
          <ActionButton key={action.label} action={action} problem={problem} />
        ))}
        {links.map(([text, href]) => (
          <a key={text} href={href}>
            {text}
          </a>
        ))}
      </div>
    </li>
  );
}

/** A remedy may end in a command, which must not get a full stop. */
function RemedyText({ text }: { text: string }) {
  const [, words, command] = /^(.*): (daybook [^;]*)$/s.exec(text) ?? [];
  if (words === undefined) return sentence(text);
  return (
    <>
      {sentence(words).replace(/\.$/, ':')} <code>{command}</code>
    </>
  );
}

/** The pages that show more of a problem, and have further controls. */
function useLinks({ kind, subject: { topic, subscription, tenant, bookie, transaction } }: Problem): [text: string, href: string][] {
  const { isSuperuser } = useAccess();
  const links: [string, string][] = [];
  if (topic !== undefined) {
    if (kind === 'dead-letters') links.push(['Inspect messages', linkToTopic(topic, 'messages')]);
    else links.push(['Open topic', kind === 'failing-offload' ? linkToTopic(topic, 'storage') : linkToSubscription(topic, subscription)]);
    const hasConsumers = subscription !== undefined && kind !== 'no-consumers';
    if (hasConsumers || kind === 'backlog-quota') links.push(['Policies', linkToTopic(topic, 'policies')]);
    if (hasConsumers && isSuperuser) links.push(['Connections', linkTo(['connections'], { filter: topic })]);
  }
  if (transaction !== undefined && isSuperuser) links.push(['Open transaction', linkTo(['transactions'], { filter: transaction })]);
  if (tenant !== undefined) links.push(['Open tenant', linkTo(['tenants', tenant])]);
  if (isSuperuser && (bookie !== undefined || kind === 'under-replicated' || kind === 'failing-writes'))
    links.push(['Open storage', linkTo(['storage'])]);
  if (kind === 'disk-full') links.push(['Largest backlogs', linkTo(['subscriptions'])]);
  return links;
}

function ActionButton({ action: { label, method, path, destructive, effect }, problem }: { action: Action; problem: Problem }) {
  const {
    kind,
    summary,
    subject: { topic },
  } = problem;
  const description = (
    <>
      <p>{sentence(summary)}</p>
      <p>{effect}</p>
    </>
  );
  const [, subscription, skips] = /\/subscription\/([^/]+)(\/skip_all)?$/.exec(path) ?? [];
  if (topic !== undefined && subscription !== undefined) {
    const target = { topic, name: decodeURIComponent(subscription), description };
    return skips ? (
      <ClearBacklog key={path} {...target} liftsQuota={kind === 'backlog-quota'} />
    ) : (
      <DeleteSubscription key={path} {...target} opener={label} />
    );
  }
  const counts = topic !== undefined && kind === 'dead-letters';
  return (
    <FormDialog
      opener={label}
      title={`${label}?`}
      description={description}
      removes={counts ? { read: () => unconsumedOf(topic), show: (count) => <Unconsumed count={count} /> } : undefined}
      submit={label}
      isDangerous={destructive}
      act={async (_fields, attempt, shownCount) => {
        // The body may replace settings that were read a while ago.
        const current = (await findAgain(problem))?.remedy.actions.find((one) => one.label === label && one.path === path);
        if (current === undefined) throw new Error('The problem has ended or changed, so nothing was done.');
        const isRedrive = counts && path.endsWith('/redrive');
        if (counts) confirmGrowth(attempt, shownCount, await unconsumedOf(topic), isRedrive ? 'moved' : 'discarded');
        if (isRedrive) return redriveOutcome(await redrive(topic, undefined, attempt));
        await attempt.send(path, method, current.body);
        return `Done. ${current.effect}${(await findAgain(problem)) === undefined ? '' : ' The problem is still listed.'}`;
      }}
    />
  );
}

async function findAgain(problem: Problem): Promise<Problem | undefined> {
  return (await call<ProblemReport>(problemsPath)).problems.find((one) => keyOf(one) === keyOf(problem));
}
