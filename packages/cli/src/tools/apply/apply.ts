import { decodeText, printable, readInputFile, textErrors } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import type { ConnectionOptions } from '../../connection/connection.ts';
import * as output from '../../terminal/output.ts';
import type { Surroundings } from '../backup/broker-calls.ts';
import { parseDeclaration } from './declaration.ts';
import type { Plan, PlanOptions, Remark, Step } from './draft.ts';
import { exportText } from './export-state.ts';
import { makePlan } from './plan.ts';
import { StateReader } from './read-state.ts';
import { runSteps, stepText } from './run-steps.ts';

export interface ApplyOptions extends ConnectionOptions, PlanOptions {
  readonly dryRun?: boolean;
}

/** Where a run prints, and the simulator's time and network. */
interface RunParts extends Pick<typeof output, 'printLine' | 'printWarning'> {
  readonly surroundings?: Surroundings;
}

/** Seconds to wait for a topic that is loading or moving. */
const retryFor = 60;
const fileBytesMax = 16 * 1024 * 1024;

export async function applyFile(file: string, options: ApplyOptions, printLine = output.printLine): Promise<void> {
  const source = file === '-' ? 'standard input' : file;
  const text = decodeText(file === '-' ? await standardInput() : readInputFile(file, fileBytesMax), source);
  await applyText(text, source, options, { printLine, printWarning: output.printWarning });
}

export async function applyText(
  text: string,
  source: string,
  options: ApplyOptions,
  { printLine, printWarning, surroundings }: RunParts,
): Promise<void> {
  const declaration = parseDeclaration(text, source);
  const reader = new StateReader({ ...options, retryFor }, declaration, surroundings);
  const plan = async (): Promise<Plan> => makePlan(declaration, await reader.read(), options);
  const { steps, errors, warnings } = await plan();
  const remarkText = ({ line, text }: Remark): string => printable(`${source}, line ${line}: ${text}`);
  for (const step of steps) printLine(stepText(step));
  for (const warning of warnings) printWarning(remarkText(warning));
  if (errors.length > 0) throw cliErrors.NOT_DONE([...errors.map(remarkText), 'Nothing was changed.'].join('\n'));
  if (steps.length === 0) return printLine('No changes.');
  const counts = (all: readonly Step[]): number[] => ['+', '~', '-'].map((sign) => all.filter((step) => step.sign === sign).length);
  const [toAdd, toChange, toDelete] = counts(steps);
  if (options.dryRun) return printLine(`Dry run: ${toAdd} to add, ${toChange} to change, ${toDelete} to delete.`);
  const applied = await runSteps(reader.calls, steps, { source, replan: plan });
  const [added, changed, deleted] = counts(applied);
  if (applied.length < steps.length) printLine(`Steps that had been taken meanwhile: ${steps.length - applied.length}.`);
  printLine(`Applied: ${added} added, ${changed} changed, ${deleted} deleted.`);
}

export async function exportedState(options: ConnectionOptions, surroundings?: Surroundings): Promise<string> {
  const state = await new StateReader({ ...options, retryFor }, undefined, surroundings).read();
  if (!state.isSuperuser && state.tenants.size === 0) throw cliErrors.NOT_DONE('--export needs a superuser or the admin of a tenant');
  return exportText(state);
}

async function standardInput(): Promise<Buffer> {
  if (process.stdin.isTTY) throw cliErrors.USAGE('name a file, or pipe it to standard input');
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > fileBytesMax) throw textErrors.UNREADABLE('standard input', `it is too large: the limit is ${fileBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
