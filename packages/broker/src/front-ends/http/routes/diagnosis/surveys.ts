import { within } from '@daybook/runtime/internal';
import { type Viewer, viewerOf } from '../../../../admin/diagnosis/viewer.ts';
import { resultsOf } from '../../../../common/contract/calls.ts';
import type { Survey, SurveyRequest } from '../../../../common/contract/diagnosis.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Call } from '../../call.ts';
import { answerWaitMs, type RouteContext } from '../base/route-context.ts';

const metadataWaitMs = 1500;

export interface ClusterSurvey {
  readonly surveys: Survey[];
  readonly incomplete: string[];
  readonly silent: { readonly brokerId: string; readonly why: string }[];
  readonly isMetadataSilent: boolean;
}

export function viewerOfCall({ broker, clock }: RouteContext, { identity }: Call): Promise<Viewer> {
  const late = (): Error => new Refused(503, "the caller's permissions cannot be read: the metadata store is not responding");
  return within(clock, answerWaitMs, viewerOf(broker, clock, identity), late);
}

/** The surveys of all live brokers, and what is missing from them. */
export async function surveyCluster({ broker, clock }: RouteContext, call: Call, purpose: SurveyRequest['purpose']): Promise<ClusterSurvey> {
  const ask = (brokerIds: readonly string[]) =>
    broker.cluster.everywhere(call, { brokerIds, timeoutMs: answerWaitMs }).call('survey', { purpose, identity: call.identity });
  const listing = within(clock, metadataWaitMs, broker.liveBrokers()).catch(() => undefined);
  const [own, others] = await Promise.all([ask([broker.brokerId]), listing.then((ids) => ids && ask(ids.filter((id) => id !== broker.brokerId)))]);
  resultsOf(own);
  const survey: ClusterSurvey = { surveys: [], incomplete: [], silent: [], isMetadataSilent: others === undefined };
  if (others === undefined) survey.incomplete.push('other brokers: the metadata store, which lists them, is not responding');
  for (const { brokerId, ...outcome } of [...own, ...(others ?? [])]) {
    const gaps = 'result' in outcome ? outcome.result.gaps : [(outcome.error as Error).message];
    survey.incomplete.push(...gaps.map((gap) => `broker ${brokerId}: ${gap}`));
    if ('result' in outcome) survey.surveys.push(outcome.result);
    else survey.silent.push({ brokerId, why: gaps.join() });
  }
  return survey;
}
