import { forEachOf } from '@daybook/runtime';
import { eachInSteps, inSlices, within } from '@daybook/runtime/internal';
import { isSilent, memberFindings, storageFindings, unavailableBroker, unavailableMetadata } from '../../../../admin/diagnosis/cluster-findings.ts';
import { type Finding, firstOf, problemOf, worstFirst } from '../../../../admin/diagnosis/findings.ts';
import { defaultPlacementFindings, type NamespaceJudging, namespaceFinding } from '../../../../admin/diagnosis/namespace-findings.ts';
import { scalingFindings, zoneFindings } from '../../../../admin/diagnosis/placement-findings.ts';
import { lasting } from '../../../../admin/diagnosis/thresholds.ts';
import { type Judging, surveyFindings, tenantQuotaFinding, transactionFinding } from '../../../../admin/diagnosis/topic-findings.ts';
import { sliceOwner } from '../../../../admin/diagnosis/topic-survey.ts';
import { unreadableFindings } from '../../../../admin/diagnosis/unreadable-findings.ts';
import { unsubscribedFindings } from '../../../../admin/diagnosis/unsubscribed-findings.ts';
import { type ProblemReport, problemKinds, problemsPath, type Survey, severities } from '../../../../common/contract/diagnosis.ts';
import type { Call } from '../../call.ts';
import { type JsonSchema, listOf, names, object, objectWith, query, type Routes, tells, text } from '../../route.ts';
import { largeAnswer } from '../../sliced-json.ts';
import type { RouteContext } from '../base/route-context.ts';
import { answerWaitMs } from '../base/route-context.ts';
import { unfinished } from '../transactions/transactions.ts';
import { surveyCluster, viewerOfCall } from './surveys.ts';

const listedDefault = 100;
const listedMax = 1000;
const bookieWaitMs = 2000;
const endingWaitMs = 400;
const tenantsAtOnceMax = 64;

/** What one source has found, and what it could not check. */
interface Checked {
  readonly findings: readonly Finding[];
  readonly incomplete: readonly string[];
  readonly scaling?: ProblemReport['scaling'];
  readonly surveys?: readonly Survey[];
  /** Of the fullest bookie. */
  readonly freeBytes?: number;
}

const problem: JsonSchema = objectWith({
  kind: { enum: problemKinds },
  severity: { enum: severities },
  subject: object('topic, subscription, namespace, tenant, bookie, broker, transaction, cluster'),
  summary: text,
  cause: text,
  since: { type: ['integer', 'null'] },
  remedy: object('text, command, actions'),
});
const report: JsonSchema = objectWith(
  {
    atMs: { type: 'integer' },
    scope: { enum: ['cluster', 'permitted'] },
    problems: listOf(problem),
    omittedCount: { type: 'integer' },
    incomplete: names,
    scaling: object('mode, atMs, replicas, desired, reason, obstacle, daysUntilFull, decisions'),
  },
  { missing: ['scaling'] },
);

export function addProblemsRoute(routes: Routes, context: RouteContext): void {
  const querystring = query({ max: text, minAgeSeconds: text });
  const schema = tells("Lists the cluster's problems that the caller may see, worst first, with causes and remedies", report, { querystring });
  routes.add('GET', problemsPath, 'known', schema, async (call) => largeAnswer(context, sliceOwner, await diagnose(context, call)));
}

/** The query parameter `max`. */
export function listedCountOf(call: Call): number {
  return call.wholeNumber('max', listedMax) ?? listedDefault;
}

async function diagnose(context: RouteContext, call: Call): Promise<ProblemReport> {
  const { clock } = context;
  const countMax = listedCountOf(call);
  const minAgeS = call.wholeNumber('minAgeSeconds', 365 * 86_400);
  const viewer = await viewerOfCall(context, call);
  const judging = { viewer, hasLasted: lasting(minAgeS === undefined ? undefined : minAgeS * 1000) };
  const attempt = async (source: string, checking: Promise<Checked>): Promise<Checked> => {
    const late = (): Error => new Error('no response in time');
    const failed = (error: Error): Checked => ({ findings: [], incomplete: [`${source}: ${error.message}`] });
    // Longer than a source waits for each of its members.
    return within(clock, answerWaitMs + 250, checking, late).catch(failed);
  };
  const sources = await Promise.all([
    checkTopics(context, call, judging),
    attempt('transactions', checkTransactions(context, judging)),
    attempt('namespaces', checkNamespaces(context, judging)),
    attempt('tenant quotas', checkTenants(context, judging)),
    ...(viewer.isSuperuser ? [attempt('bookies, backups, clocks and versions', checkMembers(context))] : []),
  ]);
  const unsubscribed = unsubscribedFindings(sources[0].surveys ?? [], sources.at(-1)?.freeBytes);
  const findings = sources.flatMap((source) => source.findings).concat(unsubscribed);
  const worst = await inSlices(clock, sliceOwner, firstOf(findings, countMax, worstFirst));
  const atMs = Math.round(clock.wallMs());
  const problems: ProblemReport['problems'][number][] = [];
  await inSlices(
    clock,
    sliceOwner,
    eachInSteps(worst, 20, (finding) => problems.push(problemOf(finding, atMs))),
  );
  const incomplete = sources.flatMap((source) => source.incomplete);
  const scaling = sources.find((source) => source.scaling)?.scaling;
  return {
    atMs,
    scope: viewer.isSuperuser ? 'cluster' : 'permitted',
    problems,
    omittedCount: findings.length - worst.length,
    incomplete,
    ...(scaling && { scaling }),
  };
}

async function checkTopics(context: RouteContext, call: Call, judging: Judging): Promise<Checked> {
  const { surveys, incomplete, silent, isMetadataSilent } = await surveyCluster(context, call, 'problems');
  const findings = await inSlices(context.clock, sliceOwner, surveyFindings(surveys, judging));
  findings.push(...unreadableFindings(surveys, judging.hasLasted));
  if (judging.viewer.isSuperuser) {
    findings.push(...silent.map(({ brokerId, why }) => unavailableBroker(brokerId, why)));
    if (isMetadataSilent) findings.push(unavailableMetadata());
  }
  return { findings, incomplete, surveys };
}

/** The coordinators know every open transaction, whether its topics are loaded or not. */
async function checkTransactions(context: RouteContext, judging: Judging): Promise<Checked> {
  const first = await unfinished(context);
  // A coordinator that has just moved repeats its last outcomes, which takes a moment and blocks nothing.
  const isEnding = first.transactions.some(({ outcome, openedMs }) => outcome && judging.hasLasted(first.atMs - openedMs, 'transactionMs'));
  const { atMs, transactions, silent } = isEnding ? await context.clock.sleep(endingWaitMs).then(() => unfinished(context)) : first;
  const findings: Finding[] = [];
  const add = eachInSteps(transactions, 20, (one) => findings.push(...[transactionFinding(one, atMs, judging) ?? []].flat()));
  await inSlices(context.clock, sliceOwner, add);
  return { findings, incomplete: silent.map((index) => `transaction coordinator ${index}: it is not responding`) };
}

async function checkNamespaces({ broker: { diagnosis, bookieOperations }, clock }: RouteContext, { viewer, hasLasted }: Judging): Promise<Checked> {
  const namespaces = await diagnosis.namespaces();
  const judging: NamespaceJudging = {
    viewer,
    hasLasted,
    nowMs: clock.wallMs(),
    placementObstacle: (policies) => bookieOperations.placementObstacle(policies),
  };
  const findings = defaultPlacementFindings(judging);
  await inSlices(
    clock,
    sliceOwner,
    eachInSteps(namespaces ?? [], 100, (one) => findings.push(...[namespaceFinding(one, judging) ?? []].flat())),
  );
  return { findings, incomplete: namespaces === undefined ? ['namespaces: their policies have not been read yet'] : [] };
}

async function checkTenants({ broker: { diagnosis, quotas } }: RouteContext, { viewer }: Judging): Promise<Checked> {
  const findings: Finding[] = [];
  const incomplete: string[] = [];
  await forEachOf(diagnosis.limitedTenants().filter(viewer.administers), tenantsAtOnceMax, async (tenant) => {
    const reached = await diagnosis.reachedQuotas(tenant);
    if (reached === undefined) incomplete.push(`tenant ${tenant}: the usage of its quotas is still being measured`);
    if (reached === undefined || reached.length === 0) return;
    const limits = await quotas.get(tenant).catch((error: Error) => void incomplete.push(`tenant ${tenant}: ${error.message}`));
    if (limits !== undefined) findings.push(...reached.map((reason) => tenantQuotaFinding(tenant, limits, reason, viewer)));
  });
  return { findings, incomplete };
}

async function checkMembers({ broker, clock }: RouteContext): Promise<Checked> {
  const [storage, facts] = await Promise.all([broker.bookieOperations.state(bookieWaitMs), broker.diagnosis.clusterFacts()]);
  const nowMs = clock.wallMs();
  // With an external BookKeeper, the ledgers have metadata of their own.
  const metadataUrl = broker.metadataStoreUrl.startsWith('zk://') && facts.ownsLedgerMetadata ? broker.metadataStoreUrl : undefined;
  return {
    findings: [
      ...storageFindings(storage, facts, nowMs, metadataUrl),
      ...zoneFindings(facts),
      ...scalingFindings(facts.scaling, nowMs),
      ...memberFindings(facts, { brokerId: broker.brokerId, nowMs, metadataUrl }),
    ],
    scaling: facts.scaling,
    freeBytes: Math.min(...storage.bookies.flatMap(({ freeBytes }) => freeBytes ?? [])),
    incomplete: storage.bookies.filter(isSilent).map(({ bookieId }) => `bookie ${bookieId}: it has not reported its disks`),
  };
}
