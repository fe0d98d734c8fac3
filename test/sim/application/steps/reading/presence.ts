import type { PresenceChange } from '@daybook/client';
import { type Member, Rooms } from '../../model/reading/rooms.ts';
import { aftermathMs, Sessions, type Who } from '../../model/reading/sessions.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { watchState } from './handles.ts';
import { cachePage } from './users.ts';

const never = Number.POSITIVE_INFINITY;

interface Join extends Who {
  readonly name: string;
  readonly state?: number;
}

async function follow(world: World, member: Member): Promise<void> {
  const { session, handle, name } = member;
  const watch = async (): Promise<void> => {
    const changed = (change: PresenceChange): void => world.part(Rooms).changed(member, change);
    const isListening = member.states.length > 0;
    const checkEnd = watchState(world, name, handle);
    if (isListening) handle.on('change', changed);
    for await (const change of handle.changes()) if (!isListening) changed(change);
    checkEnd();
  };
  const ready = (): void => {
    member.readyMs = world.nowMs;
    for (const state of member.states.filter(({ begunMs }) => begunMs === member.openedMs).slice(0, 1)) state.confirmedMs = world.nowMs;
  };
  void session.whenReady(name, world.part(Topics).of(session.tenant), handle, ready);
  await world
    .whileAlive(session.device, watch())
    .catch((error) => session.failed(name, world.part(Topics).of(session.tenant), member.openedMs, error));
  const endedMs = Math.min(member.endedMs, world.nowMs);
  const limitMs = session.hasLeft || (session.device.isAlive && !session.mayBeRefused(member.openedMs)) ? 2000 : 13_000;
  member.endedMs = endedMs;
  await world.clock.sleep(limitMs);
  // The death of a device is a fault of its own, which takes no time.
  if (world.isCalm(endedMs - aftermathMs, endedMs - 0.001) && world.isCalm(endedMs + 0.001) && Number.isFinite(member.readyMs))
    world.part(Rooms).checkGone(member, endedMs, `${limitMs / 1000} s after the end of ${name}`);
}

export const join: StepKind<Join> = {
  name: 'presence',
  role: 'feature',
  weight: 2,
  needs: ['use-presence'],
  draw: ({ tenant, pick, name, random, integer }) => ({
    tenant,
    device: pick(['web1', 'web2', 'tabCy1', 'tabCy1', 'tabCy2', 'tabCy2', 'tabAnn1', 'tabAnn2', 'tabBob']),
    name: name('presence'),
    ...(random.chance(0.6) && { state: integer(1, 1e6) }),
  }),
  run(world, { name, state, ...who }) {
    const session = world.part(Sessions).of(who);
    const handle = session.client.presence<number>(world.part(Topics).of(who.tenant).name, state === undefined ? {} : { state });
    const states = state === undefined ? [] : [{ value: state, begunMs: world.nowMs, confirmedMs: never }];
    const member: Member = { name, session, handle, states, openedMs: world.nowMs, readyMs: never, endedMs: never, known: new Map() };
    world.part(Rooms).members.push(member);
    void follow(world, member);
  },
  print: ({ name, device, tenant, state }) => `const ${name} = ${device}.presence('${tenant}/shop/orders', { ${state ? `state: ${state}` : ''} });`,
};

const uses = ['set', 'set often', 'close', 'sleep', 'navigate'] as const;

interface Use {
  readonly tenant: Tenant;
  readonly name: string;
  readonly variant: (typeof uses)[number];
  readonly state: number;
}

async function set(world: World, member: Member, value: number): Promise<void> {
  const { session, handle, name, states, openedMs } = member;
  const state = { value, begunMs: world.nowMs, confirmedMs: never };
  states.push(state);
  try {
    await world.whileAlive(session.device, handle.set(value));
    if (session.device.isAlive) state.confirmedMs = world.nowMs;
  } catch (error) {
    if (member.endedMs === never) session.failed(`${name}.set()`, world.part(Topics).of(session.tenant), openedMs, error);
  }
}

/** Only a program with no other fault shows how soon a silent member leaves. */
async function fallSilent(world: World, member: Member, how: 'sleep' | 'navigate'): Promise<void> {
  const { device } = member.session;
  const isAlone = !world.program.steps.some(({ kind }) => /broker|metadata|device|network|responses|connections|days|page|token|disks/.test(kind));
  if (device.clock.state !== 'running' || (how === 'navigate' && member.session.user === undefined)) return;
  const comeBack = how === 'sleep' ? () => device.wake() : cachePage(device);
  if (how === 'sleep') device.sleep();
  await world.clock.sleep(62_000);
  const cause = how === 'sleep' ? 'fell silent' : 'went into the back/forward cache';
  if (isAlone) world.part(Rooms).checkGone(member, world.nowMs - 62_000, `62 s after ${member.name} ${cause}`);
  comeBack();
}

export const usePresence: StepKind<Use> = {
  name: 'use-presence',
  role: 'feature',
  variants: uses,
  weight: 2,
  needs: ['presence'],
  draw({ earlier, pick, integer, random }) {
    const one = pick(earlier(join));
    const maySleep = random.chance(0.1) && earlier(usePresence).every(({ variant }) => variant !== 'sleep' && variant !== 'navigate');
    const variant = maySleep ? pick(['sleep', 'navigate'] as const) : pick(['set', 'set', 'set', 'set often', 'close'] as const);
    return one && { tenant: one.tenant, name: one.name, variant, state: integer(1, 1e6) };
  },
  async run(world, { name, variant, state }) {
    const member = world.part(Rooms).members.find((one) => one.name === name);
    if (member === undefined || member.endedMs !== never || member.session.isOver) return;
    if (variant === 'sleep' || variant === 'navigate') return world.fault(() => fallSilent(world, member, variant));
    if (variant === 'close') {
      member.endedMs = world.nowMs;
      return world.whileAlive(member.session.device, member.handle.close());
    }
    const calls: Promise<void>[] = [];
    for (let index = 0; index < (variant === 'set' ? 1 : 25) && member.endedMs === never; index++) {
      calls.push(set(world, member, state + index));
      await world.clock.sleep(10);
    }
    await Promise.all(calls);
  },
  print: ({ name, variant, state }) =>
    ({
      set: `${name}.set(${state});`,
      'set often': `for (let index = 0; index < 25; index++, await sleep(10)) ${name}.set(${state} + index);`,
      close: `${name}.close();`,
      sleep: `// The device of ${name} sleeps for 62 s.`,
      navigate: `// The user leaves the page of ${name}, which the browser keeps with its sockets, and goes back after 62 s.`,
    })[variant],
};
