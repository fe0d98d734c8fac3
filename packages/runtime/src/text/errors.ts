import { defineErrors } from '../base/errors.ts';

export const textErrors = defineErrors('TEXT', {
  UNREADABLE: { retry: 'never', text: (source: string, cause: string) => `cannot read ${source}: ${cause}` },
  MALFORMED: { retry: 'never', text: (source: string, line: number, cause: string) => `${source}, line ${line}: ${cause}` },
});

/** The 1-based number of the line that contains `offset`. */
export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1)) line++;
  return line;
}
