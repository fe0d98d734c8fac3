import { basename } from 'node:path';

export const filesPerFolderMax = 35;

/**
 * The rooms of each folder, lowest first, as docs/ARCHITECTURE.md shows them. A room imports only from those before it, and rooms that `|`
 * joins do not import each other. `.` stands for the files beside the rooms, which come last unless the list places them.
 */
const rooms: Readonly<Record<string, string>> = {
  'runtime/src': 'base collections text bytes tasks telemetry real sim config',
  'metadata/src': 'store memory ledgers bookies rollback embedded zookeeper',
  'ledger/src': 'base placement bookies write read recovery . apache log blob repair',
  'bookie/src/storage': 'files checkpoint log-index entry-logs ledger-map . garbage',
  'client/src': 'generated base messages sockets admin producing|consuming . react',
  'cli/src': 'package-files.ts common terminal connection members tools servers local-cluster commands test-broker',
  'cli/src/tools': 'autoscaler|shell|backup apply|migrate',
  'broker/src': 'storage common cluster features topics admin front-ends',
  'broker/src/common': 'memory contract rules filters config codecs schemas workers payloads sockets',
  'broker/src/cluster': 'policies audit auth schemas ownership quotas calls',
  'broker/src/features': 'subscriptions compaction transactions dead-letters replication',
  'broker/src/features/subscriptions': 'base dispatchers reading jobs dispatch readers',
  'broker/src/topics': 'base partitions|upkeep|parts publish topic registry metrics',
  'broker/src/admin': 'scalable replication backup bookies diagnosis reconcile scan operations',
  'broker/src/front-ends': 'shared routing presence binary|http|websocket|events',
  'broker/src/front-ends/http/routes': 'base access|cluster|messages|subscriptions|transactions policies|topics|diagnosis tenants',
};

/** Entry points gather the exports of several rooms. */
const isEntryPoint = (path: string): boolean => /^(index|internal)\.ts$/.test(basename(path));

/** Describes each rule of the rooms that a source file breaks. */
export function faultsOf(path: string, imported: readonly string[]): string[] {
  return Object.entries(rooms).flatMap(([name, list]) => {
    const folder = `packages/${name}/`;
    if (!path.startsWith(folder) || isEntryPoint(path)) return [];
    const floors = `${list} .`.split(' ').map((floor) => floor.split('|'));
    const floorOf = (room: string): number => floors.findIndex((floor) => floor.includes(room));
    const roomOf = (file: string): string => {
      const [first = '', ...rest] = file.slice(folder.length).split('/');
      return rest.length > 0 || floorOf(first) >= 0 ? first : '.';
    };
    const own = roomOf(path);
    if (floorOf(own) < 0) return [`${path} is in no room of ${name}`];
    const isAllowed = (room: string): boolean => room === own || (floorOf(room) >= 0 && floorOf(room) < floorOf(own));
    return imported.filter((target) => target.startsWith(folder) && !isAllowed(roomOf(target))).map((target) => `${path} imports ${target}`);
  });
}
