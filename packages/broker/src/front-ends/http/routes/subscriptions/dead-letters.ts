import { anyMessageIdText, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import type { RedriveRequest, RedriveStatus } from '../../../../common/contract/dead-letters.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { requireSuperuser } from '../../admit.ts';
import type { Call } from '../../call.ts';
import { topicPath } from '../../call.ts';
import { integer, type JsonSchema, names, objectWith, type Routes, tells, text } from '../../route.ts';
import { askPartitions, type RouteContext } from '../base/route-context.ts';

const messageIdsMax = 100;
/** A partitioned topic has the first of these that any partition has. */
const statuses: readonly RedriveStatus['status'][] = ['RUNNING', 'CANCELLED', 'SUCCESS', 'NOT_RUN'];

const statusSchema: JsonSchema = objectWith({ status: { enum: statuses }, moved: integer, skipped: integer, pending: integer, lastError: text });

const requestSchema: JsonSchema = {
  description:
    'the body is optional, and may have "subscription" (a name), "messageIds" (a list of message ids) and "allowOtherTenants" (true or false)',
  type: ['object', 'null'],
  properties: {
    allowOtherTenants: { type: 'boolean' },
    subscription: text,
    messageIds: names,
  },
  additionalProperties: false,
};

function normalizedId(given: string): string {
  const id = parseAnyMessageId(given);
  if (id === undefined) throw new Refused(400, `Each of messageIds must be ${messageIdForms}`);
  return anyMessageIdText(id);
}

/** Redrive of dead letters. */
export function addDeadLetterRoutes(routes: Routes, context: RouteContext): void {
  const path = `${topicPath}/redrive`;
  const starts = tells('Starts moving dead letters back to their original topics', statusSchema, { body: requestSchema });
  routes.add(
    'GET',
    path,
    'topic user',
    tells('Returns the number of pending dead letters and the progress of the last redrive', statusSchema),
    (call) => redrive(context, call, undefined),
  );
  routes
    .at(path, 'topic admin')
    .post('', starts, async (call) => {
      const {
        subscription,
        messageIds: given,
        allowOtherTenants: mayLeaveTenant = false,
      } = call.json<Omit<RedriveRequest, 'mayLeaveTenant'> & { allowOtherTenants?: boolean }>() ?? {};
      const messageIds = given?.map(normalizedId);
      if ((messageIds?.length ?? 0) > messageIdsMax) throw new Refused(400, `messageIds may name at most ${messageIdsMax} messages`);
      // Any producer can write the property that names a letter's topic.
      if (mayLeaveTenant) await requireSuperuser(context.broker.gate, call.identity);
      return redrive(context, call, { subscription, messageIds, mayLeaveTenant });
    })
    .delete('', tells('Cancels a running redrive', statusSchema), (call) => redrive(context, call, 'cancel'));
}

/** Returns one status for the topic, or for all its partitions. */
async function redrive(context: RouteContext, call: Call, change: RedriveRequest | 'cancel' | undefined): Promise<object> {
  const all = (await askPartitions(context, call, 'redrive', { change })).map(({ result }) => result);
  const sum = (field: 'moved' | 'skipped' | 'pending'): number => all.reduce((total, one) => total + one[field], 0);
  return {
    status: statuses.find((status) => all.some((one) => one.status === status)),
    moved: sum('moved'),
    skipped: sum('skipped'),
    pending: sum('pending'),
    lastError: all.find(({ lastError }) => lastError !== '')?.lastError ?? '',
  };
}
