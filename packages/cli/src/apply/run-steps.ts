import { ClientError } from '@daybook/client';
import { printable } from '@daybook/runtime/text';
import type { BrokerCalls } from '../backup/broker-calls.js';
import { cliErrors } from '../errors.js';
import type { Request, Step } from './draft.js';

type Calls = Pick<BrokerCalls, 'bytes' | 'json'>;

export function stepText({ sign, text }: Step): string {
  return printable(`${sign} ${text}`);
}

/** Runs the steps in order. The first failure throws `CLI_NOT_DONE` with its line and the steps that remain applied. */
export async function runSteps(calls: Calls, steps: readonly Step[], source: string): Promise<void> {
  const applied: Step[] = [];
  for (const step of steps) {
    try {
      await send(calls, step.request);
      applied.push(step);
    } catch (cause) {
      const status = (cause instanceof ClientError ? cause.status : undefined) ?? 500;
      const isRefusal = status < 500;
      const isGone = step.sign === '-' && status === 404;
      const reason = isGone ? 'its target has been deleted, recreated or changed since the plan was made' : (cause as Error).message;
      const remaining = isRefusal ? await undo(calls, applied) : applied;
      const outcome = outcomeLines(remaining, { isRefusal, undoneCount: applied.length - remaining.length, stepsCount: steps.length });
      throw cliErrors.NOT_DONE([`${source}, line ${step.line}: "${stepText(step)}" failed: ${printable(reason)}`, ...outcome].join('\n'), { cause });
    }
  }
}

function outcomeLines(
  remaining: readonly Step[],
  { isRefusal, undoneCount, stepsCount }: { isRefusal: boolean; undoneCount: number; stepsCount: number },
): string[] {
  return [
    ...(isRefusal ? [] : ['That step may have taken effect.']),
    ...(undoneCount === 0 ? [] : [`Earlier steps undone: ${undoneCount}.`]),
    remaining.length === 0 ? `Nothing ${isRefusal ? '' : 'else '}was changed.` : `Applied ${remaining.length} of ${stepsCount} steps:`,
    ...remaining.map(stepText),
  ];
}

async function send(calls: Calls, [method, path, body]: Request): Promise<void> {
  await calls.bytes(method, path, typeof body === 'function' ? body(await calls.json('GET', path)) : body);
}

/** Returns the steps that remain applied. It undoes nothing if a step is permanent: a new topic must keep its policies. */
async function undo(calls: Calls, applied: readonly Step[]): Promise<readonly Step[]> {
  const requests = applied.flatMap((step) => (step.undo === undefined ? [] : [step.undo]));
  if (requests.length < applied.length) return applied;
  const undone = new Set<Request | undefined>();
  for (const request of new Set(requests.reverse())) {
    try {
      await send(calls, request);
      undone.add(request);
    } catch {
      break;
    }
  }
  return applied.filter((step) => !undone.has(step.undo));
}
