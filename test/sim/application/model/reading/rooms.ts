import type { Presence, PresenceChange } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { World } from '../../world.ts';
import type { Session } from './sessions.ts';
import { catchUpMs, Trails } from './trails.ts';

const listsMembers = defineCheck('presence-members', 'client.md', '`members` maps each user to its state.');
const tellsChanges = defineCheck(
  'presence-changes',
  'client.md',
  'The event `change` has the names that differ since the last one, and the first has everybody as `joined`.',
);
const hidesOthers = defineCheck('presence-private', 'reference/client.md', 'A user whose permission has a filter sees only itself.');
const keepsLastState = defineCheck('presence-state', 'reference/client.md', 'They are one member, with the state that was set last.');
const leavesInTime = defineCheck(
  'presence-leaving',
  'reference/client.md',
  'A page that the user closes or navigates away from leaves at once, a broken connection or a revoked user after 10 s, and a silent one within 60 s.',
);
const staysPresent = defineCheck('presence-flicker', 'reference/client.md', "Members that return within 20 s of a broker's failure cause no change.");

/** One handle of presence. Its states are numbers that no other call has. */
export interface Member {
  readonly name: string;
  readonly session: Session;
  readonly handle: Presence<number>;
  readonly openedMs: number;
  readonly states: { readonly value: number; readonly begunMs: number; confirmedMs: number }[];
  readyMs: number;
  /** When it was closed, was refused or died. */
  endedMs: number;
  /** What its changes add up to. */
  known: ReadonlyMap<string, number | null>;
}

/** After these steps, a device may be away for longer than its membership lasts. */
const absences = /device-sleeps|silent-network|days-pass|leave-page|token-trouble|^(sleep|navigate)$/;

function namesOf({ session }: Member): string[] {
  return session.user === undefined ? [`${session.tenant}-service`] : [...session.users, session.user];
}

/** Who is present on each tenant's topic, and whether every member sees that. */
export class Rooms {
  readonly members: Member[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    world.part(Trails).stops.push(() => this.#stop());
  }

  changed(viewer: Member, { joined, left, changed, count }: PresenceChange): void {
    const world = this.#world;
    const { known, handle, session, name } = viewer;
    const { members } = handle;
    const names = [...members.keys()];
    const text = (...lists: string[][]): string => lists.map((list) => `[${list.toSorted()}]`).join(' ');
    const isChanged = (user: string): boolean => known.has(user) && known.get(user) !== members.get(user);
    const due = text(
      names.filter((user) => !known.has(user)),
      [...known.keys()].filter((user) => !members.has(user)),
      names.filter(isChanged),
    );
    const told = text(joined, left, changed);
    world.note(`${name} sees ${JSON.stringify([...members])}`);
    world.check(tellsChanges, told === due && count === members.size, () => `${name} was told ${told} and the count ${count}, and not ${due}`);
    viewer.known = new Map(members);
    for (const user of [...joined, ...changed]) {
      const tabs = this.#tabsOf(viewer, user);
      const isSet = members.get(user) === null || tabs.some(({ states }) => states.some(({ value }) => value === members.get(user)));
      world.check(listsMembers, tabs.length > 0 && isSet, () => `${name} shows ${user} with the state ${members.get(user)}, which it never had`);
      const maySee = namesOf(viewer).includes(user) || session.mayShow(undefined, viewer.openedMs);
      world.check(hidesOthers, maySee, () => `${name} shows ${user} to ${session.user}`);
    }
    for (const user of left) world.check(staysPresent, !this.#hasStayed(viewer, user), () => `${name} was told that ${user} has left`);
  }

  /** The member has been gone for long enough, so only another tab may keep its user listed. */
  checkGone(member: Member, sinceMs: number, how: string): void {
    const [user] = namesOf(member) as [string];
    const hasOtherTab = this.#tabsOf(member, user).some((tab) => tab !== member && tab.endedMs > sinceMs - 13_000);
    const viewer = this.#present(member).find(({ handle, session }) => session.device !== member.session.device && handle.members.has(user));
    this.#world.check(leavesInTime, hasOtherTab || !member.session.hasOneUser || !viewer, () => `${viewer?.name} still shows ${user}, ${how}`);
  }

  async #stop(): Promise<void> {
    const world = this.#world;
    const faults = (): [typeof listsMembers, string][] => this.members.flatMap((viewer) => this.#faultsOf(viewer));
    await world.until(() => faults().length === 0, catchUpMs);
    for (const [check, detail] of faults()) world.check(check, false, () => detail);
    for (const member of this.members) member.endedMs = Math.min(member.endedMs, world.nowMs);
    await Promise.all(this.members.map(({ session, handle }) => world.whileAlive(session.device, handle.close())));
  }

  #faultsOf(viewer: Member): [typeof listsMembers, string][] {
    const { name, handle, session, known } = viewer;
    const present = this.#present(viewer);
    if (!present.includes(viewer)) return [];
    const faults: [typeof listsMembers, string][] = [];
    const nowMs = this.#world.nowMs;
    for (const tab of present)
      if ((tab === viewer || session.mustShow(undefined, nowMs)) && !namesOf(tab).some((user) => known.has(user)))
        faults.push([listsMembers, `${name} does not show the user of ${tab.name}`]);
    if (!namesOf(viewer).includes(handle.user)) faults.push([listsMembers, `${name}.user is ${handle.user}`]);
    for (const [user, state] of known) {
      const tabs = this.#tabsOf(viewer, user);
      const open = tabs.filter((tab) => present.includes(tab));
      const lastMs = Math.max(
        ...open.flatMap(({ states }) => states.filter((one) => Number.isFinite(one.confirmedMs)).map(({ begunMs }) => begunMs)),
      );
      const setMs = tabs.flatMap(({ states }) => states).find(({ value }) => value === state)?.confirmedMs ?? -1;
      const isPlain = tabs.every((tab) => tab.session.hasOneUser);
      if (open.length === 0) faults.push([leavesInTime, `${name} still shows ${user}`]);
      else if (user !== handle.user && !session.mayCount(undefined, nowMs)) faults.push([hidesOthers, `${name} still shows ${user}`]);
      else if (isPlain && setMs < lastMs)
        faults.push([keepsLastState, `${name} shows ${user}, who has ${tabs.length} tabs, with the old state ${state}`]);
    }
    return faults;
  }

  #hasStayed(viewer: Member, user: string): boolean {
    const tabs = this.#tabsOf(viewer, user);
    const firstEndMs = Math.min(this.#world.nowMs, ...tabs.map(({ endedMs }) => endedMs));
    const isSteady = ({ session, endedMs }: Member): boolean =>
      !Number.isFinite(endedMs) && !session.isOver && session.hasOneUser && !session.mayBeRefused(0);
    const mayBeAway = this.#world.program.steps.some(({ kind, args }) => absences.test(kind) || absences.test(args.variant ?? ''));
    // A tab's broker needs a moment to tell the others.
    return (
      !mayBeAway && isSteady(viewer) && viewer.session.mustShow(undefined, 0) && tabs.some((tab) => isSteady(tab) && tab.readyMs < firstEndMs - 1000)
    );
  }

  #present({ session }: Member): Member[] {
    return this.members.filter((one) => one.session.tenant === session.tenant && !Number.isFinite(one.endedMs) && !one.session.isOver);
  }

  #tabsOf({ session }: Member, user: string): Member[] {
    return this.members.filter((one) => one.session.tenant === session.tenant && namesOf(one).includes(user));
  }
}
