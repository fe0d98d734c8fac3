import { defineErrors } from '@daybook/runtime';

export const metadataErrors = defineErrors('METADATA', {
  EXISTS: { retry: 'never', text: (path: string) => `${path} already exists` },
  NOT_FOUND: { retry: 'never', text: (path: string) => `there is no ${path}` },
  BAD_VERSION: { retry: 'never', text: (path: string) => `${path} was modified concurrently` },
  FENCED: { retry: 'never', text: (path: string) => `${path} was not changed, because the writer's lease has ended` },
  NOT_EMPTY: { retry: 'never', text: (path: string) => `${path} still has children` },
  BAD_PATH: { retry: 'never', text: (path: string, why?: string) => `"${path}" is not a valid metadata path${why === undefined ? '' : `: ${why}`}` },
  TOO_LARGE: {
    retry: 'never',
    text: (path: string, bytes: number) => `the value for ${path} has ${bytes} bytes, which exceeds the metadata store's limit`,
  },
  UNAVAILABLE: { retry: 'later', text: (detail: string) => `the metadata store cannot be reached: ${detail}` },
  NOT_ALLOWED: {
    retry: 'never',
    text: (path: string) => `access to ${path} in the metadata store requires the cluster's credentials: set metadataCredentials`,
  },
  CLOSED: { retry: 'never', text: () => 'the metadata store was closed' },
  CORRUPT: { retry: 'never', text: (path: string, detail: string) => `the record at ${path} cannot be read: ${detail}` },
});

/** Setting up: opening a store, making a cluster, joining it. */
export const clusterErrors = defineErrors('CLUSTER', {
  BAD_METADATA_URL: {
    retry: 'never',
    text: (url: string, detail: string) =>
      `"${url}" does not name a metadata store: ${detail}. Use zk://host:port[,host:port]/path, file:DIRECTORY or memory:`,
  },
  UNKNOWN_LAYOUT: {
    retry: 'never',
    text: (layout: string) =>
      `the cluster uses an unsupported ledger layout (${layout}); Daybook supports HierarchicalLedgerManagerFactory:1. Choose another metadata path`,
  },
  MEMBER_TOO_OLD: {
    retry: 'never',
    text: (member: string, oldest: string) =>
      `${member} runs a release before ${oldest}, which cannot run beside this one. Stop all brokers and bookies and start them with this release, or upgrade them to ${oldest} first`,
  },
  RELEASE_TOO_OLD: {
    retry: 'never',
    text: (reason: string, needed: string, own: number) =>
      `the cluster uses ${reason}, which needs feature level ${needed}, and this release has level ${own}. Install the release that last ran here, or a newer one`,
  },
  NOT_INITIALISED: { retry: 'later', text: () => 'there is no cluster at this metadata path yet: initialise it first, or check the path' },
  NO_CLUSTER: {
    retry: 'later',
    text: () =>
      'the metadata store holds no cluster. For a new cluster, start a bookie. If bookies have data, keep all volumes: correct the address, ' +
      "or restore ZooKeeper's data and run `daybook shell reconcile --dry-run`",
  },
  NO_BOOKKEEPER: {
    retry: 'later',
    text: () => 'there is no BookKeeper cluster at bookkeeperMetadataServiceUri: use the metadataServiceUri of the bookies',
  },
  OTHER_LEDGERS: {
    retry: 'never',
    text: (expected: string, found: string) =>
      `the topics in this metadata store are stored in BookKeeper cluster ${expected}, but the configured cluster is ${found}: correct bookkeeperMetadataServiceUri`,
  },
  ID_MISMATCH: {
    retry: 'later',
    text: (expected: string, found: string) =>
      `this process belongs to cluster ${expected}, but the cluster id in ZooKeeper is ${found}. Writes and garbage collection are stopped. Keep all volumes, and restore ZooKeeper's data or correct its address`,
  },
  METADATA_OLDER: {
    retry: 'never',
    text: (why: string) =>
      `the metadata is older than the data on the bookies: ${why}. Nothing is deleted and no topic is served. ` +
      'Restore the latest metadata, or run `daybook shell reconcile --dry-run` to see what can be recovered (for standalone, add `--data FOLDER`)',
  },
  BOOKIE_ID_TAKEN: {
    retry: 'later',
    text: (bookieId: string, waitedMs: number) =>
      `another process has registered bookie ${bookieId} and still holds it after ${waitedMs} ms: stop it first, or start this one with another --bookie-id`,
  },
});
