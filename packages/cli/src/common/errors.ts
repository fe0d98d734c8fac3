// Not from the index: commands that ask a broker would load all of the runtime for it.
import { defineErrors } from '@daybook/runtime/errors';

export const cliErrors = defineErrors('CLI', {
  USAGE: { retry: 'never', text: (detail: string) => detail },
  CANNOT_LISTEN: {
    retry: 'later',
    text: (address: string, detail: string) =>
      `cannot listen on ${address}: ${detail}. Choose another port or address, or stop the process that uses it`,
  },
  NO_ADVERTISED_ADDRESS: {
    retry: 'never',
    text: (host: string) => `listening on all addresses (${host}) requires --advertised-address HOST:PORT`,
  },
  OPEN_TO_ALL: {
    retry: 'never',
    text: (host: string) =>
      `refusing to listen on ${host} without authentication. Run "daybook tokens init" and start with --config daybook-keys/settings.json, or give everyone full access with --allow-anonymous`,
  },
  NO_CLUSTER_CREDENTIALS: {
    retry: 'never',
    text: (host: string, settings: string) =>
      `refusing to listen on ${host} without ${settings}. Run "daybook tokens init-cluster" and give every process the credentials (docs/security.md), or leave the cluster's data open to everyone with --allow-anonymous`,
  },
  BAD_KEY_FILE: { retry: 'never', text: (file: string, detail: string) => `the key in ${file} cannot be read: ${detail}` },
  MEMBER_FAILED: {
    retry: 'never',
    text: (name: string, how: string, logFile: string, lastLine: string) => `${name} ${how} before it was ready: ${lastLine} (full log: ${logFile})`,
  },
  CLUSTER_GONE: { retry: 'never', text: (folder: string) => `all cluster members have exited; logs are in ${folder}` },
  NO_ZOOKEEPER: {
    retry: 'never',
    text: (detail: string) => `cannot start a ZooKeeper server: ${detail} Or use a running one with --metadata zk://HOST:PORT/PATH.`,
  },
  NO_SIMULATOR: {
    retry: 'never',
    text: () =>
      "the simulator is not part of this installation: in a copy of Daybook's repository, run 'npm install && npm run build', then 'npm run sim'",
  },
  NOT_STORED: { retry: 'never', text: (item: string, cause: string, stored: string) => `${item} failed: ${cause}. Stored: ${stored}` },
  NOT_DONE: { retry: 'never', text: (detail: string) => detail },
  COPY_DIFFERS: {
    retry: 'never',
    text: (topic: string, how: string) =>
      `verification of ${topic} failed: ${how}. Before its cut-over, --abort deletes the copy, so that it can be made again`,
  },
  SOURCE_CHANGED: { retry: 'later', text: (detail: string) => detail },
  COPY_REOPENED: { retry: 'later', text: (topic: string, when: string) => `Daybook reopened ${topic} ${when}` },
  BENCH_FAILED: { retry: 'later', text: (detail: string) => `the benchmark was aborted: ${detail}` },
});
