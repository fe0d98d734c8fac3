import { ClientError } from '@daybook/client';
import { printable } from '@daybook/runtime/text';
import type { BrokerCalls } from '../backup/broker-calls.js';
import { cliErrors } from '../errors.js';
import type { Step } from './draft.js';

export function stepText({ sign, text }: Step): string {
  return printable(`${sign} ${text}`);
}

/** Runs the steps in order. The first failure throws `CLI_NOT_DONE` with its line and the steps that remain applied. */
export async function runSteps(calls: Pick<BrokerCalls, 'bytes'>, steps: readonly Step[], source: string): Promise<void> {
  const applied: Step[] = [];
  for (const step of steps) {
    try {
      await calls.bytes(...step.request);
      applied.push(step);
    } catch (cause) {
      const isRefusal = cause instanceof ClientError && (cause.status ?? 500) < 500;
      const undoneCount = isRefusal ? await undo(calls, applied) : 0;
      const lines = [
        `${source}, line ${step.line}: "${stepText(step)}" failed: ${printable((cause as Error).message)}`,
        ...(isRefusal ? [] : ['That step may have taken effect.']),
        ...(undoneCount === 0 ? [] : [`Earlier steps undone: ${undoneCount}.`]),
        applied.length === 0 ? `Nothing ${isRefusal ? '' : 'else '}was changed.` : `Applied ${applied.length} of ${steps.length} steps:`,
        ...applied.map(stepText),
      ];
      throw cliErrors.NOT_DONE(lines.join('\n'), { cause });
    }
  }
}

/** Removes what it undoes from `applied`. It undoes nothing if a step is permanent: a new topic must keep its policies. */
async function undo(calls: Pick<BrokerCalls, 'bytes'>, applied: Step[]): Promise<number> {
  const requests = applied.flatMap((step) => (step.undo === undefined ? [] : [step.undo]));
  if (requests.length < applied.length) return 0;
  for (const request of requests.reverse()) {
    try {
      await calls.bytes(...request);
      applied.pop();
    } catch {
      break;
    }
  }
  return requests.length - applied.length;
}
