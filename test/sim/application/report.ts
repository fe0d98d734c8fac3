import type { Failure } from './checks.ts';
import { kindNamed } from './kinds.ts';
import type { Program } from './program.ts';

/** A failure as a bug report: the program, what it saw, and what the manual promises. */
export function bugReport(program: Program, { check, detail }: Failure): string {
  const { brokersCount, shapes, steps, latencyMaxMs, metadataLagMaxMs } = program;
  const topics = Object.entries(shapes).filter(([tenant]) => steps.some(({ args }) => args.tenant === tenant));
  const setUp = topics.map(([tenant, shape]) => `${tenant}/shop/orders is ${shape}`).join(', and ');
  const lines = steps.flatMap(({ kind, args, afterMs }) => [...(afterMs > 0 ? [`await sleep(${afterMs});`] : []), kindNamed(kind).print(args)]);
  return [
    `${detail}\ndocs/${check.page} promises: "${check.sentence}"\n`,
    `// ${brokersCount} brokers, up to ${latencyMaxMs} ms apart. ${setUp}. No call is awaited.`,
    ...(metadataLagMaxMs ? [`// The metadata is sometimes up to ${metadataLagMaxMs} ms late.`] : []),
    ...(program.storage === 'bookies' ? ['// The bookies are real.'] : []),
    ...(program.usesTopicDomain ? ['// Clients name a scalable topic with topic://.'] : []),
    ...lines,
    `\nAs data: ${programOption(program)}`,
  ].join('\n');
}

/** Quoted for a shell. */
export function programOption(program: Program): string {
  return `--program '${JSON.stringify(program).replaceAll("'", '\\u0027')}'`;
}
