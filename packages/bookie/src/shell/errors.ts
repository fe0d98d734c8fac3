import { defineErrors } from '@daybook/runtime';

export const bookieShellErrors = defineErrors('BOOKIE_SHELL', {
  NO_FOLDER: {
    retry: 'never',
    text: (path: string) =>
      `${path} is not a bookie data directory: there is no VERSION file in it or in its journal or ledgers directory. Specify the bookie's --data directory`,
  },
  RUNS: {
    retry: 'later',
    text: (directory: string, instead: string) => `the bookie that has its data in ${directory} is running: ${instead}`,
  },
  CHANGED: { retry: 'later', text: (path: string) => `${path} was replaced by the running bookie: try again` },
  NO_FILE: { retry: 'never', text: (what: string, known: string) => `there is no ${what}; available: ${known}` },
  NOT_CLEAN: { retry: 'never', text: (why: string) => `cannot initialise a new bookie: ${why}` },
});
