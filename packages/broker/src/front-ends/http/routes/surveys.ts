import { inSlices, within } from '@daybook/runtime/internal';
import { sliceOwner } from '../../../admin/diagnosis/topic-survey.js';
import { type Viewer, viewerOf } from '../../../admin/diagnosis/viewer.js';
import type { Survey, SurveyRequest } from '../../../common/contract/diagnosis.js';
import { Refused } from '../../shared/error-mapping.js';
import { textOfDone } from '../../shared/forward.js';
import { textAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { oneOf, plainText, type Routes, tells } from '../route.js';
import { answerWaitMs } from './ask-brokers.js';
import type { RouteContext } from './route-context.js';

const surveyPath = '/admin/v2/broker-stats/internal/survey';
/** A survey travels as lines of JSON with this many items each, so that neither side handles it in one piece. */
const itemsPerLine = 500;
const metadataWaitMs = 1500;

type Purpose = SurveyRequest['purpose'];

export interface ClusterSurvey {
  readonly surveys: Survey[];
  readonly incomplete: string[];
  readonly silent: { readonly brokerId: string; readonly why: string }[];
  readonly isMetadataSilent: boolean;
}

/** The route through which brokers ask each other, with the rights of the original caller. */
export function addSurveyRoute(routes: Routes, context: RouteContext): void {
  const querystring = { type: 'object', properties: { purpose: oneOf('purpose', 'problems', 'list') } };
  routes.add('GET', surveyPath, 'known', { ...tells("Describes this broker's topics", plainText, { querystring }), hide: true }, async (call) => {
    const survey = await ownSurvey(context, await viewerOfCall(context, call), call.query.purpose === 'list' ? 'list' : 'problems');
    return { ...textAnswer(200, ''), body: await inSlices(context.clock, sliceOwner, encoded(survey)) };
  });
}

export function viewerOfCall({ broker, clock }: RouteContext, { identity }: Call): Promise<Viewer> {
  const late = (): Error => new Refused(503, "the caller's permissions cannot be read: the metadata store is not responding");
  return within(clock, answerWaitMs, viewerOf(broker, clock, identity ?? { role: undefined }), late);
}

/** The surveys of all live brokers, and what is missing from them. */
export async function surveyCluster(context: RouteContext, call: Call, viewer: Viewer, purpose: Purpose): Promise<ClusterSurvey> {
  const { broker, clock } = context;
  const own = ownSurvey(context, viewer, purpose).then((survey) => ({ brokerId: broker.brokerId, survey }));
  const askOthers = async () => {
    const brokerIds = await within(clock, metadataWaitMs, broker.liveBrokers()).catch(() => undefined);
    return brokerIds && Promise.all(brokerIds.filter((id) => id !== broker.brokerId).map((id) => surveyOf(context, call, id, purpose)));
  };
  const [first, others] = await Promise.all([own, askOthers()]);
  const result: ClusterSurvey = { surveys: [], incomplete: [], silent: [], isMetadataSilent: others === undefined };
  if (others === undefined) result.incomplete.push('other brokers: the metadata store, which lists them, is not responding');
  for (const answer of [first, ...(others ?? [])]) {
    const { brokerId } = answer;
    const gaps = 'survey' in answer ? answer.survey.gaps : [answer.why];
    result.incomplete.push(...gaps.map((gap) => `broker ${brokerId}: ${gap}`));
    if ('survey' in answer) result.surveys.push(answer.survey);
    else if (!answer.isOlder) result.silent.push(answer);
  }
  return result;
}

function ownSurvey({ broker }: RouteContext, viewer: Viewer, purpose: Purpose): Promise<Survey> {
  const maySee: SurveyRequest['maySee'] = (topic, subscription) =>
    viewer.may(subscription === undefined ? 'topic user' : 'consumer', topic, subscription);
  return broker.diagnosis.survey({ purpose, maySee, isSuperuser: viewer.isSuperuser });
}

type PeerSurvey = { brokerId: string } & ({ survey: Survey } | { why: string; isOlder: boolean });

async function surveyOf({ forwarder, clock }: RouteContext, { headers, identity }: Call, brokerId: string, purpose: Purpose): Promise<PeerSurvey> {
  const request = { method: 'GET', url: `${surveyPath}?purpose=${purpose}`, headers, body: Buffer.alloc(0), identity };
  const late = (): Error => new Refused(504, `it has not responded within ${answerWaitMs / 1000} s`);
  try {
    const text = await within(clock, answerWaitMs, forwarder.rest(request, brokerId).then(textOfDone), late);
    return { brokerId, survey: await inSlices(clock, sliceOwner, decoded(text)) };
  } catch (error) {
    const isOlder = error instanceof Refused && (error.status === 404 || error.status === 405);
    return { brokerId, isOlder, why: isOlder ? 'it runs an older release, which cannot report its topics' : (error as Error).message.trim() };
  }
}

function* encoded({ subscriptions, conditions, unsubscribed, gaps }: Survey): Generator<void, Buffer> {
  const lines = [Buffer.from(JSON.stringify({ gaps }))];
  for (const [field, items] of Object.entries({ subscriptions, conditions, unsubscribed })) {
    for (let from = 0; from < items.length; from += itemsPerLine) {
      lines.push(Buffer.from(`\n${JSON.stringify({ [field]: items.slice(from, from + itemsPerLine) })}`));
      yield;
    }
  }
  return Buffer.concat(lines);
}

function* decoded(text: string): Generator<void, Survey> {
  const survey: Survey = { subscriptions: [], conditions: [], unsubscribed: [], gaps: [] };
  for (const line of text.split('\n')) {
    const { subscriptions = [], conditions = [], unsubscribed = [], gaps = [] } = JSON.parse(line) as Partial<Survey>;
    survey.subscriptions.push(...subscriptions);
    survey.conditions.push(...conditions);
    survey.unsubscribed.push(...unsubscribed);
    survey.gaps.push(...gaps);
    yield;
  }
  return survey;
}
