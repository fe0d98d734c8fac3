import type { TopicName } from '@daybook/proto';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import { firstOf } from '../../../../admin/diagnosis/findings.ts';
import { overQuotaIn, rowOf, rowOrders, type SubscriptionRow, wholeSubscriptions } from '../../../../admin/diagnosis/subscription-list.ts';
import { lasting } from '../../../../admin/diagnosis/thresholds.ts';
import { sliceOwner } from '../../../../admin/diagnosis/topic-survey.ts';
import { sumOfHistories } from '../../../../admin/diagnosis/traffic-history.ts';
import type { Survey } from '../../../../common/contract/diagnosis.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import type { Answer } from '../../answer.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { flag, object, query, type Routes, tells, text } from '../../route.ts';
import { slicedJsonAnswer } from '../../sliced-json.ts';
import { askBrokers, partitionsOf, type RouteContext, requireTopic } from '../base/route-context.ts';
import { addProblemsRoute, listedCountOf } from './problems.ts';
import { surveyCluster } from './surveys.ts';

const root = '/admin/v2/broker-stats/cluster';

/** The whole cluster's problems, subscriptions and history. None of these loads a user's topic. */
export function addDiagnosisRoutes(routes: Routes, context: RouteContext): void {
  const querystring = query({ sort: text, reverse: flag, filter: text, max: text });
  const list = tells(
    'Lists the subscriptions that the caller may see, with backlog, age and time to drain',
    object('total, subscriptions, incomplete'),
    {
      querystring,
    },
  );
  const series = object('atMs, stepMs, rateIn, rateOut, backlog, silent');
  addProblemsRoute(routes, context);
  routes
    .add('GET', `${root}/subscriptions`, 'known', list, (call) => listSubscriptions(context, call))
    .add('GET', `${root}/history`, 'superuser', tells("Returns the last hour of the cluster's rates and backlog", series), (call) =>
      history(context, call, undefined),
    )
    .add('GET', `${topicPath}/history`, 'topic user', tells("Returns the last hour of a topic's rates and backlog", series), async (call) => {
      const name = call.topic();
      // Only its owner knows a non-persistent topic.
      if (name.domain === 'persistent') await requireTopic(context.broker, name);
      const partitions = await partitionsOf(context, name);
      return history(context, call, partitions.length === 0 ? [name] : partitions);
    });
}

async function listSubscriptions(context: RouteContext, call: Call): Promise<Answer> {
  const { sort = 'backlog', filter = '' } = call.query;
  if (!Object.hasOwn(rowOrders, sort)) throw new Refused(400, `sort must be one of ${Object.keys(rowOrders).join(', ')}`);
  const order = rowOrders[sort as keyof typeof rowOrders];
  const countMax = listedCountOf(call);
  const sign = call.flag('reverse') ? -1 : 1;
  const wanted = filter.toLowerCase();
  const { surveys, incomplete } = await surveyCluster(context, call, 'list');
  function* list(all: readonly Survey[]): Generator<void, Answer> {
    const rows: SubscriptionRow[] = [];
    const hasLasted = lasting(undefined);
    const overQuota = yield* overQuotaIn(all);
    yield* eachInSteps(yield* wholeSubscriptions(all.map((survey) => survey.subscriptions)), 500, (whole) => {
      if ([whole.topic, whole.subscription].some((name) => name.toLowerCase().includes(wanted))) rows.push(rowOf(whole, hasLasted, overQuota));
    });
    const subscriptions = yield* firstOf(rows, countMax, (a, b) => sign * order(a, b));
    return yield* slicedJsonAnswer({ total: rows.length, subscriptions, incomplete }, 2);
  }
  return inSlices(context.clock, sliceOwner, list(surveys));
}

/** Every broker is asked, because each keeps the part of the hour in which it served a topic. */
async function history(context: RouteContext, call: Call, topics: readonly TopicName[] | undefined): Promise<object> {
  const { results, silent } = await askBrokers(context, call, 'history', { topics: topics?.map(({ full }) => full) });
  const [first = await context.broker.diagnosis.history(topics), ...others] = results.values();
  return { atMs: Math.round(context.clock.wallMs()), ...sumOfHistories([first, ...others]), silent };
}
