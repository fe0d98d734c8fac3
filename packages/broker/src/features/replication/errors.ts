import { defineErrors } from '@daybook/runtime';

export const replicationErrors = defineErrors('REPLICATION', {
  ENTRY_UNREADABLE: { retry: 'later', text: (position: string, why: string) => `Entry ${position} cannot be read: ${why}` },
  ENTRY_REFUSED: { retry: 'later', text: (position: string, why: string) => `The remote cluster does not accept entry ${position}: ${why}` },
  SCHEMA_REFUSED: {
    retry: 'later',
    text: (version: number, why: string) => `The remote cluster does not accept version ${version} of the schema: ${why}`,
  },
  PARTITIONS_DIFFER: { retry: 'later', text: (topic: string, found: string) => `In the remote cluster, ${topic} ${found}` },
  UNCONFIRMED: {
    retry: 'later',
    text: (broker: string, why: string) => `The clusters are stored, but broker ${broker} has not applied them yet (${why}): repeat the request`,
  },
});
