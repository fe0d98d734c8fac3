import { callWithinCpu } from '@daybook/runtime/internal';

/** For one call. Linear time still grows with the size of the pattern. */
const timeMaxMs = { linear: 1000, backtracking: 100 };

/** Escapes and classes that RE2 accepts, but reads differently from JavaScript. */
const differsInRe2 = /\\[^\WdDwWsSbB]|\[:|\[\^?]/;

/**
 * The indexes of the names that a JavaScript regular expression matches as a whole. It runs in linear time unless it needs
 * backtracking, as lookarounds and backreferences do. Throws if the pattern is invalid or takes too long. For `inWorker`.
 */
export async function matchingNames(pattern: string, names: readonly string[]): Promise<number[]> {
  const { RE2JS } = await import('re2js');
  const whole = new RegExp(`^(?:${pattern})$`, 's');
  const indexesOf = (test: (name: string) => boolean): number[] => names.flatMap((name, index) => (test(name) ? index : []));
  const linear = (): number[] | undefined => {
    try {
      const compiled = RE2JS.compile(`(?:${pattern})`, RE2JS.DOTALL);
      return indexesOf((name) => compiled.testExact(name));
    } catch {
      return undefined;
    }
  };
  return (
    (differsInRe2.test(pattern) ? undefined : callWithinCpu(timeMaxMs.linear, linear)) ??
    callWithinCpu(timeMaxMs.backtracking, () => indexesOf((name) => whole.test(name)))
  );
}
