import { topicErrors } from '@daybook/broker/internal';
import { ClientError } from '@daybook/client';
import { printable } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { type BrokerCalls, BrokerRefusal } from '../backup/broker-calls.ts';
import type { Plan, Request, Step } from './draft.ts';

type Calls = Pick<BrokerCalls, 'bytes' | 'json'>;

const dataLossCodes: readonly unknown[] = [topicErrors.UNCONSUMED.code, topicErrors.FILTER_DISCARDS.code];

export function stepText({ sign, text }: Step): string {
  return printable(`${sign} ${text}`);
}

/**
 * Runs the steps in order, and returns those that it applied. A failure throws `CLI_NOT_DONE` with its line and those steps. Nothing is
 * undone, because another run may rely on the same changes.
 */
export async function runSteps(
  calls: Calls,
  steps: readonly Step[],
  { source, replan }: { source: string; replan(): Promise<Plan> },
): Promise<Step[]> {
  const applied: Step[] = [];
  let pending = [...steps];
  for (let step = pending.shift(); step !== undefined; step = pending.shift()) {
    try {
      await send(calls, step.request);
      applied.push(step);
    } catch (cause) {
      const status = (cause instanceof ClientError ? cause.status : undefined) ?? 500;
      const left = status < 500 ? await stillNeeded(pending, replan) : undefined;
      if (left === undefined) {
        const failure = `${source}, line ${step.line}: "${stepText(step)}" failed: ${printable(reasonOf(step, status, cause as Error))}`;
        throw cliErrors.NOT_DONE([failure, ...outcomeLines(applied, status < 500, steps.length)].join('\n'), { cause });
      }
      pending = left;
    }
  }
  return applied;
}

/** Another run may have taken the refused step. Undefined unless a new plan has no errors, and only steps that are pending anyway. */
async function stillNeeded(pending: readonly Step[], replan: () => Promise<Plan>): Promise<Step[] | undefined> {
  // The text of a deletion has statistics, and its path has the incarnation.
  const keyOf = ({ sign, text, request }: Step): string => (sign === '-' ? request[1] : text);
  const known = new Set(pending.map(keyOf));
  const plan = await replan().catch(() => undefined);
  return plan?.errors.length === 0 && plan.steps.every((step) => known.has(keyOf(step))) ? [...plan.steps] : undefined;
}

function reasonOf({ sign }: Step, status: number, cause: Error): string {
  if (sign === '-' && status === 404) return 'its target has been deleted, recreated or changed since the plan was made';
  const losesData = cause instanceof BrokerRefusal && dataLossCodes.includes(cause.errorCode);
  return losesData ? `${cause.message}. Permit that with --allow-data-loss` : cause.message;
}

function outcomeLines(applied: readonly Step[], isRefusal: boolean, stepsCount: number): string[] {
  return [
    ...(isRefusal ? [] : ['That step may have taken effect.']),
    applied.length === 0 ? `Nothing ${isRefusal ? '' : 'else '}was changed.` : `Applied ${applied.length} of ${stepsCount} steps:`,
    ...applied.map(stepText),
  ];
}

async function send(calls: Calls, [method, path, body]: Request): Promise<void> {
  await calls.bytes(method, path, typeof body === 'function' ? body(await calls.json('GET', path)) : body);
}
