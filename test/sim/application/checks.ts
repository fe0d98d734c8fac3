/** A promise of the manual. A test finds each sentence in its page. */
export interface Check {
  /** Short and unique, such as `reader-no-repeat`. */
  readonly id: string;
  /** Relative to the folder `docs`. */
  readonly page: string;
  /** Quoted exactly, apart from line breaks and the targets of links. */
  readonly sentence: string;
}

export interface Failure {
  readonly check: Check;
  readonly atMs: number;
  /** What a program saw, and what it should have seen. */
  readonly detail: string;
}

export const allChecks: Check[] = [];

export function defineCheck(id: string, page: string, sentence: string): Check {
  const check = { id, page, sentence };
  allChecks.push(check);
  return check;
}

export const callsEnd: Check = defineCheck(
  'call-hangs',
  'client.md',
  'Every call accepts a `signal` and a `timeoutMs` (30 s by default, or `Infinity`).',
);

/** A step has thrown, a rejection was not handled, or a broker has logged an error. */
export const nothingCrashes: Check = defineCheck('crash', 'client.md', 'Errors are of the class `ClientError`');
