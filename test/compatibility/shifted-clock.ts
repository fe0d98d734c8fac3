import type { Test } from 'tap';

/** The processes that this test starts from now on have a wall clock that begins at `nowMs`. Their monotonic clocks are unchanged. */
export function shiftClockOfChildren(t: Test, nowMs: number): void {
  const before = process.env.NODE_OPTIONS ?? '';
  const source = `const real = Date.now; Date.now = () => real() + ${nowMs - Date.now()};`;
  process.env.NODE_OPTIONS = `${before} --import=data:text/javascript,${encodeURIComponent(source)}`;
  t.teardown(() => {
    process.env.NODE_OPTIONS = before;
  });
}
