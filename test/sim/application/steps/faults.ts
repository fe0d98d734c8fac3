import type { BrokerMachine } from '../machines/brokers.ts';
import type { Device } from '../machines/device.ts';
import { Topics } from '../model/topics.ts';
import type { Arguments, StepKind } from '../program.ts';
import type { World } from '../world.ts';

/* What happens to brokers, devices and the connections between them. Every fault heals by itself. */

interface Fault extends Arguments {
  /** Chooses among the brokers or the running devices. */
  readonly number: number;
  readonly durationMs: number;
}

interface FaultText<T> {
  readonly name: string;
  readonly durationsMs: readonly number[];
  /** A client may not reach a broker again for seconds. */
  readonly cutsOff?: boolean;
  /** Follows the name of its target. */
  text(seconds: number): string;
  strike(world: World, target: T, durationMs: number): Promise<void>;
}

const dayMs = 86_400_000;

function fault<T>(
  { name, durationsMs, cutsOff, text, strike }: FaultText<T>,
  noun: string,
  choose: (world: World, number: number) => T | undefined,
): StepKind<Fault> {
  return {
    name,
    role: 'event',
    weight: 0.5,
    draw: ({ integer, pick }) => ({ number: integer(0, 5), durationMs: pick(durationsMs) }),
    async run(world, { number, durationMs }) {
      const target = choose(world, number);
      if (target !== undefined) await world.fault(() => strike(world, target, durationMs), cutsOff);
    },
    print: ({ durationMs }) => `// A ${noun} ${text(durationMs / 1000)}.`,
  };
}

/** One broker at a time is struck, so that another one can take over. */
function ofBroker(kind: FaultText<BrokerMachine>): StepKind<Fault> {
  const strike: typeof kind.strike = async (world, broker, durationMs) => {
    world.note(`${kind.name}: ${broker.address}`);
    broker.isBusy = true;
    await kind.strike(world, broker, durationMs);
    broker.isBusy = false;
  };
  return fault({ ...kind, strike }, 'broker', ({ brokers }, number) =>
    brokers.some(({ isBusy }) => isBusy) ? undefined : brokers[number % brokers.length],
  );
}

function ofDevice(kind: FaultText<Device>): StepKind<Fault> {
  const strike: typeof kind.strike = (world, device, durationMs) => {
    world.note(`${kind.name}: ${device.name}`);
    return kind.strike(world, device, durationMs);
  };
  return fault({ ...kind, strike }, 'device', ({ devices }, number) => devices[number % devices.length]);
}

export const restart: StepKind<Fault> = ofBroker({
  name: 'restart-broker',
  durationsMs: [0, 2000],
  text: (seconds) => `gets SIGTERM, and starts again ${seconds} s after its end`,
  async strike(world, broker, durationMs) {
    await broker.stop();
    await world.clock.sleep(durationMs);
    await broker.start();
  },
});

export const kill: StepKind<Fault> = ofBroker({
  name: 'kill-broker',
  durationsMs: [500, 12_000],
  text: (seconds) => `is killed, and starts again after ${seconds} s`,
  async strike(world, broker, durationMs) {
    broker.kill();
    await world.clock.sleep(durationMs);
    await broker.start();
  },
});

/** Kills at a fixed time seldom fall between two steps of one change. */
const killAtWrite: StepKind<Arguments & { readonly writesCount: number }> = {
  name: 'kill-broker-at-write',
  role: 'event',
  weight: 0.5,
  sequel: ['split', 'send'],
  // A split takes about 20 writes.
  draw: ({ integer, pick, shape }) => ({ writesCount: integer(1, shape === 'scalable' ? 24 : pick([3, 12])) }),
  async run(world, { writesCount }) {
    const { brokers } = world;
    if (brokers.some(({ isBusy }) => isBusy)) return;
    const hold = (isBusy: boolean): void => {
      for (const broker of brokers) broker.isBusy = isBusy;
    };
    let leftCount = writesCount;
    await world.fault(async () => {
      hold(true);
      for (const broker of brokers) broker.onMetadataWrite(() => --leftCount === 0 && broker.kill());
      await world.until(() => leftCount <= 0, 4000);
      for (const broker of brokers) broker.onMetadataWrite(undefined);
      await world.clock.sleep(500);
      await brokers.find(({ host }) => host === undefined)?.start();
      hold(false);
    });
  },
  print: ({ writesCount }) => `// The broker that makes write number ${writesCount} to the metadata from now on is killed at once, and starts again.`,
};

const pause = ofBroker({
  name: 'pause-broker',
  cutsOff: true,
  durationsMs: [300, 4000, 15_000],
  text: (seconds) => `is paused for ${seconds} s`,
  strike: (world, broker, durationMs) => broker.pause(world.clock.sleep(durationMs)),
});

/** It is shorter than a session, because sessions do not expire while all ZooKeeper servers are down. */
const metadataOutage = fault<World>(
  {
    name: 'metadata-outage',
    durationsMs: [1000, 8000],
    text: (seconds) => `cannot reach its metadata for ${seconds} s`,
    async strike({ brokers, clock }, _, durationMs) {
      const duration = clock.sleep(durationMs);
      for (const broker of brokers) broker.isBusy = true;
      await Promise.all(brokers.map((broker) => broker.loseMetadata(duration)));
      for (const broker of brokers) broker.isBusy = false;
    },
  },
  'cluster',
  (world) => (world.brokers.some(({ isBusy }) => isBusy) ? undefined : world),
);

const reset = ofDevice({
  name: 'reset-connections',
  durationsMs: [0],
  text: () => 'loses its connections',
  async strike({ network }, device) {
    for (const socket of network.socketsOf(device)) socket.break();
  },
});

async function loseResponsesOf({ network, clock }: World, devices: readonly Device[], durationMs: number): Promise<void> {
  const sockets = devices.flatMap((device) => network.socketsOf(device));
  for (const { peer } of sockets) if (peer !== undefined) peer.isMuted = true;
  await clock.sleep(durationMs);
  for (const socket of sockets) socket.break();
}

const loseResponses = ofDevice({
  name: 'lose-responses',
  cutsOff: true,
  durationsMs: [100, 2000],
  text: (seconds) => `gets no responses for ${seconds} s, and then loses its connections`,
  strike: (world, device, durationMs) => loseResponsesOf(world, [device], durationMs),
});

const loseAllResponses = fault<readonly Device[]>(
  {
    name: 'lose-all-responses',
    cutsOff: true,
    durationsMs: [2000],
    text: (seconds) => `drops the responses to all devices for ${seconds} s, and then their connections`,
    strike: loseResponsesOf,
  },
  'proxy',
  ({ devices }) => devices,
);

const silence = ofDevice({
  name: 'silent-network',
  cutsOff: true,
  durationsMs: [45_000],
  text: () => 'changes its network, so that its connections carry nothing any more',
  async strike({ network, clock }, device, durationMs) {
    const sockets = network.socketsOf(device);
    for (const socket of sockets) socket.mute();
    await clock.sleep(durationMs);
    for (const socket of sockets) socket.break();
  },
});

const sleep = ofDevice({
  name: 'device-sleeps',
  cutsOff: true,
  durationsMs: [2000, 15_000, 90_000],
  text: (seconds) => `sleeps for ${seconds} s`,
  async strike({ clock }, device, durationMs) {
    device.sleep();
    await clock.sleep(durationMs);
    device.wake();
  },
});

const die = ofDevice({ name: 'device-dies', durationsMs: [0], text: () => 'is killed', strike: async (_world, device) => device.kill() });

const wrongClock = ofDevice({
  name: 'wrong-clock',
  durationsMs: [-dayMs, -60_000, 60_000, dayMs],
  text: (seconds) => `has its clock moved by ${seconds} s`,
  strike: async (_world, device, byMs) => device.clock.jumpWall(byMs),
});

/** The time passes while the brokers are down and the devices sleep, which takes no events. Housekeeping then gets its turn. */
const passDays: StepKind<Arguments & { readonly days: number }> = {
  name: 'days-pass',
  role: 'event',
  weight: 0.3,
  isExclusive: true,
  draw: ({ pick, earlier }) => (earlier(passDays).length < 2 ? { days: pick([0.2, 1, 9, 9, 30]) } : undefined),
  async run(world, { days }) {
    // A resend is recognised for six hours.
    const mayResend = (): boolean => days > 0.25 && world.part(Topics).isSending;
    await world.until(() => world.isCalm(world.nowMs) && !mayResend(), 300_000);
    await world.fault(async () => {
      const devices = (): Device[] => [...world.devices, world.device('operator')];
      await world.stop();
      for (const device of devices()) device.sleep();
      world.standstill = world.clock.sleep(days * dayMs);
      await world.standstill;
      world.standstill = undefined;
      for (const topic of world.part(Topics).used) topic.trimmedUntilMs = Math.max(topic.trimmedUntilMs, world.nowMs - 6 * dayMs);
      await world.start();
      for (const device of devices()) device.wake();
      await world.clock.sleep(housekeepingMs);
    }, true);
  },
  print: ({ days }) => `// ${days} days pass, in which the brokers restart and the devices sleep.`,
};

const housekeepingMs = 130_000;

/** What happens once a minute happens while all clients are connected. */
const passMinutes: StepKind = {
  name: 'minutes-pass',
  role: 'event',
  weight: 0.5,
  isExclusive: true,
  draw: ({ earlier }) => (earlier(passMinutes).length === 0 ? {} : undefined),
  run: (world) => world.clock.sleep(housekeepingMs),
  print: () => `await sleep(${housekeepingMs});`,
};

export const faultKinds: readonly StepKind[] = [
  restart,
  kill,
  killAtWrite,
  pause,
  metadataOutage,
  reset,
  loseResponses,
  { ...loseAllResponses, sequel: ['send', 'unload'] },
  silence,
  sleep,
  die,
  wrongClock,
  passMinutes,
  passDays,
];
