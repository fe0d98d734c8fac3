import { defineRequestErrors } from '../../common/contract/request-errors.ts';

export const replicationErrors = defineRequestErrors('REPLICATION', {
  ENTRY_UNREADABLE: { status: 503, retry: 'later', text: (position: string, why: string) => `Entry ${position} cannot be read: ${why}` },
  ENTRY_REFUSED: {
    status: 503,
    retry: 'later',
    text: (position: string, why: string) => `The remote cluster does not accept entry ${position}: ${why}`,
  },
  SCHEMA_REFUSED: {
    status: 503,
    retry: 'later',
    text: (version: number, why: string) => `The remote cluster does not accept version ${version} of the schema: ${why}`,
  },
  PARTITIONS_DIFFER: { status: 412, retry: 'later', text: (topic: string, found: string) => `In the remote cluster, ${topic} ${found}` },
  UNCONFIRMED: {
    status: 503,
    retry: 'later',
    text: (broker: string, why: string) => `The clusters are stored, but broker ${broker} has not applied them yet (${why}): repeat the request`,
  },
});
