import { defineErrors } from '@daybook/runtime';

export const reconcileErrors = defineErrors('RECONCILE', {
  BOOKIES_MISSING: {
    retry: 'later',
    text: (bookieIds: string) =>
      `reconciling needs every bookie, but these have not reported: ${bookieIds}. Start them, with \`--set acceptOlderMetadata=true\` ` +
      'if they refuse. If one is lost for good, run `daybook shell reconcile --without BOOKIE_ID`',
  },
  NO_BOOKIES: { retry: 'later', text: () => 'no bookie is running, so every ledger would count as gone: start the bookies first' },
  NOT_LOST: { retry: 'never', text: (bookieId: string) => `--without ${bookieId}: that bookie is running, or is not part of this cluster` },
  RUNNING: { retry: 'later', text: () => 'another process is reconciling the metadata: wait until it has finished' },
});
