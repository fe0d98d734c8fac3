// Not from the index: commands that ask a broker would load all of the runtime for it.
import { defineErrors } from '@daybook/runtime/errors';

export const cliErrors = defineErrors('CLI', {
  USAGE: { retry: 'never', text: (detail: string) => detail },
  CANNOT_LISTEN: {
    retry: 'later',
    text: (address: string, detail: string) => `cannot listen on ${address}: ${detail}. Choose another port or address, or end what uses it`,
  },
  NO_ADVERTISED_ADDRESS: {
    retry: 'never',
    text: (host: string) =>
      `this process listens on all addresses (${host}), and others must be told one by which they reach it: --advertised-address HOST:PORT`,
  },
  OPEN_TO_ALL: {
    retry: 'never',
    text: (host: string) =>
      `whoever reaches ${host} could read and change everything, as nobody has to say who they are. Either run "daybook tokens init" and start with --config daybook-keys/settings.json, or say that you want it so: --allow-anonymous`,
  },
  BAD_KEY_FILE: { retry: 'never', text: (file: string, detail: string) => `the key in ${file} cannot be read: ${detail}` },
  MEMBER_FAILED: {
    retry: 'never',
    text: (name: string, how: string, logFile: string, lastLine: string) =>
      `${name} ${how} before it was ready: ${lastLine} (all of its log: ${logFile})`,
  },
  CLUSTER_GONE: { retry: 'never', text: (folder: string) => `all members of the cluster have ended; their logs are in ${folder}` },
  NO_ZOOKEEPER: {
    retry: 'never',
    text: (detail: string) => `cannot start a ZooKeeper server: ${detail} Or name a running one with --metadata zk://HOST:PORT/PATH.`,
  },
  NO_SIMULATOR: {
    retry: 'never',
    text: () =>
      "the simulator is not part of this installation: in a copy of Daybook's repository, run 'npm install && npm run build', then 'npm run sim'",
  },
  NOT_STORED: { retry: 'never', text: (item: string, cause: string, stored: string) => `${item} failed: ${cause}. Stored: ${stored}` },
  NOT_DONE: { retry: 'never', text: (detail: string) => detail },
  BENCH_FAILED: { retry: 'later', text: (detail: string) => `the benchmark was broken off: ${detail}` },
});
