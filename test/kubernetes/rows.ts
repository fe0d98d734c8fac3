import type { Values } from './cluster.ts';
import { followBacklog, growVolumes } from './rows/autoscaling.ts';
import { inCompany } from './rows/company.ts';
import { evictions, foreignMetadata, forgottenMetadata, loseVolume, lostNode, unansweredQuestion } from './rows/failures.ts';
import {
  appliedTwice,
  encrypted,
  install,
  ipv6Broker,
  lateZooKeeper,
  missingAddress,
  overriddenVariable,
  reinstall,
  rememberedCount,
  restricted,
  servicePorts,
  uninstallWhileDraining,
} from './rows/installing.ts';
import { followManual } from './rows/manual.ts';
import { enforcedPolicy, policyValues, throughGateway } from './rows/networking.ts';
import {
  changeOfMind,
  cutOff,
  grow,
  growWithoutVolumes,
  rest,
  shrink,
  toldTwice,
  toldWhileStarting,
  tooFew,
  withoutAutorecovery,
} from './rows/scaling.ts';
import {
  brokerUpdate,
  fromOlderRelease,
  growZooKeeper,
  lastWord,
  protectRunningRelease,
  restartBookies,
  restartEnsemble,
  restartZooKeeper,
  upgrade,
  upgradeAndRollBack,
} from './rows/upgrading.ts';
import { drainNode, loseZone, scheduleWithoutZone } from './rows/zones.ts';
import type { World } from './world.ts';
import { productionSpread, zonedValues } from './zones.ts';

/** Resolves to what was seen; rejects when something does not hold. */
export type Row = (world: World) => Promise<string>;

interface Scenario {
  title: string;
  /** How many bookies it begins with; none: with an empty cluster. */
  bookies?: number;
  values?: Values;
  /** It needs the three nodes of the local cluster. */
  hasZones?: boolean;
  /** It needs the local cluster's storage class `sized`. */
  hasSizedVolumes?: boolean;
  play: Row;
}

/** So that something can happen while copies are on their way. */
const slowly: Values = { 'autorecovery.config.replicationRateByBytes': 600_000 };

export const rows: ReadonlyMap<number, Scenario> = new Map<number, Scenario>([
  [1, { title: 'install without values', play: install }],
  [2, { title: 'ZooKeeper is a minute late', play: lateZooKeeper }],
  [3, { title: 'scale 5 to 3', bookies: 5, play: shrink }],
  [4, { title: 'back to 5 on old volumes', bookies: 3, play: grow }],
  [5, { title: 'back to 5 on new volumes', bookies: 3, play: growWithoutVolumes }],
  [6, { title: 'back to 5 while two leave', bookies: 5, values: slowly, play: changeOfMind }],
  [7, { title: 'bookies killed while they leave', bookies: 5, values: slowly, play: cutOff }],
  [8, { title: 'no autorecovery while two leave', bookies: 5, values: slowly, play: withoutAutorecovery }],
  [9, { title: 'upgrade of everything', bookies: 5, play: upgrade }],
  [10, { title: 'two evictions', bookies: 5, play: evictions }],
  [11, { title: 'one volume lost', bookies: 3, play: loseVolume }],
  [12, { title: 'fewer bookies than copies', bookies: 3, play: tooFew }],
  [13, { title: 'to 0 and back', bookies: 5, play: rest }],
  [14, { title: 'uninstall, install', bookies: 3, play: reinstall }],
  [15, { title: 'install without the volume of ZooKeeper', bookies: 3, play: forgottenMetadata }],
  [
    16,
    {
      title: 'the API server denies access',
      bookies: 5,
      values: { 'autorecovery.lostBookieRecoveryDelay': 10 },
      play: unansweredQuestion,
    },
  ],
  [17, { title: 'kubectl scale, then helm upgrade', bookies: 3, play: lastWord }],
  [18, { title: 'update of the brokers', bookies: 3, play: brokerUpdate }],
  [19, { title: 'Pod Security Standard restricted', bookies: 3, play: restricted }],
  [20, { title: 'told twice to end', bookies: 5, values: slowly, play: toldTwice }],
  [21, { title: 'no address to be reached at', bookies: 3, play: missingAddress }],
  [22, { title: 'a node is lost', bookies: 5, values: { 'autorecovery.lostBookieRecoveryDelay': 30 }, play: lostNode }],
  [23, { title: 'told to end while it starts', bookies: 3, play: toldWhileStarting }],
  [24, { title: 'grow ZooKeeper from 1 to 3', bookies: 3, play: growZooKeeper }],
  [25, { title: 'the cluster id changes under running pods', bookies: 3, play: foreignMetadata }],
  [26, { title: 'the bookie count outlives the StatefulSet', bookies: 3, play: rememberedCount }],
  [27, { title: 'rolling bookie restart behind a DNS cache', bookies: 3, play: restartBookies }],
  [28, { title: 'uninstall while a bookie drains', bookies: 3, play: uninstallWhileDraining }],
  [29, { title: 'extraEnv overrides a variable', play: overriddenVariable }],
  [30, { title: 'helm template, applied twice', play: appliedTwice }],
  [31, { title: 'a broker with an IPv6 address', bookies: 3, play: ipv6Broker }],
  [32, { title: 'upgrade from 0.3.0 while it is stopped', play: fromOlderRelease }],
  [33, { title: 'helm test, and the binary port', bookies: 3, play: servicePorts }],
  [34, { title: 'install with TLS and three ZooKeeper servers', play: encrypted }],
  [35, { title: 'require credentials in a running release', play: protectRunningRelease }],
  [36, { title: 'ZooKeeper restart behind a DNS cache', bookies: 3, play: restartZooKeeper }],
  [37, { title: 'rolling restart of three ZooKeeper servers behind a DNS cache', play: restartEnsemble }],
  [38, { title: 'upgrade from the latest release, and roll back', play: upgradeAndRollBack }],
  [39, { title: 'grow the volumes', hasSizedVolumes: true, play: growVolumes }],
  [40, { title: 'TLS, an arbitrary user, declared topics and a new signing key', play: inCompany }],
  [41, { title: 'drain a node', hasZones: true, bookies: 3, values: zonedValues, play: drainNode }],
  [42, { title: 'kill a node', hasZones: true, bookies: 6, values: zonedValues, play: loseZone('kill', 'elsewhere') }],
  [43, { title: 'cut off a zone', hasZones: true, bookies: 6, values: zonedValues, play: loseZone('cut', 'there') }],
  [44, { title: 'autoscale from 3 to 6 and back, through a zone failure', hasZones: true, play: followBacklog }],
  [45, { title: 'schedule pods while a zone is down', hasZones: true, bookies: 3, values: productionSpread, play: scheduleWithoutZone }],
  [46, { title: 'an enforced network policy', hasZones: true, bookies: 4, values: policyValues, play: enforcedPolicy }],
  [47, { title: 'both routes of a gateway', hasZones: true, bookies: 3, values: policyValues, play: throughGateway }],
  [48, { title: 'the examples of the manual', hasSizedVolumes: true, play: followManual }],
]);
