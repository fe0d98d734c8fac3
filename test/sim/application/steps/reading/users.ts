import type { Device } from '../../machines/device.ts';
import { Accounts, type Rights } from '../../model/reading/accounts.ts';
import { type Session, Sessions } from '../../model/reading/sessions.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

/* What happens to users, their tokens and their pages. */

interface Incident {
  readonly tenant: Tenant;
  /** Chooses among the open clients. */
  readonly number: number;
  readonly choice: string;
}

interface IncidentText {
  readonly name: string;
  readonly choices: readonly string[];
  /** Services are struck too. */
  readonly isForAll?: boolean;
  text(choice: string): string;
  strike(world: World, session: Session, choice: string): Promise<unknown>;
}

function incident({ name, choices, isForAll, text, strike }: IncidentText): StepKind<Incident> {
  return {
    name,
    role: 'event',
    weight: 0.5,
    draw: ({ tenant, integer, pick }) => ({ tenant, number: integer(0, 5), choice: pick(choices) }),
    async run(world, { tenant, number, choice }) {
      const sessions = world.part(Sessions).open.filter((one) => one.tenant === tenant && (isForAll || one.user !== undefined));
      const session = sessions[number % sessions.length];
      if (session === undefined) return;
      world.note(`${name}: ${session.device.name}`);
      await strike(world, session, choice);
    },
    print: ({ choice }) => `// ${text(choice)}.`,
  };
}

/** Long enough for the short-lived tokens to be renewed. */
const renewalMs = 11_000;

const changeRights: StepKind<Incident> = {
  ...incident({
    name: 'change-rights',
    choices: ['all', 'own', 'own', 'none'],
    text: (rights) => `The next tokens of a user allow ${rights === 'own' ? 'its own' : rights} of the messages, and ${renewalMs / 1000} s pass`,
    async strike(world, { tenant, user }, rights) {
      world.part(Accounts).of(tenant, user as string).rights = rights as Rights;
      await world.clock.sleep(renewalMs);
    },
  }),
  isExclusive: true,
};

const switchUser: StepKind<Incident> = {
  ...incident({
    name: 'switch-user',
    choices: ['ann', 'bob', 'cy'],
    text: (user) => `The token function of a page returns tokens of ${user} from now on, and ${renewalMs / 1000} s pass`,
    async strike(world, session, user) {
      session.user = user;
      await world.clock.sleep(renewalMs);
    },
  }),
  isExclusive: true,
};

const revoke = incident({
  name: 'revoke-user',
  choices: ['3', '20'],
  text: (seconds) => `A user is revoked for ${seconds} s`,
  async strike(world, { tenant, user }, seconds) {
    const { revocations } = world.part(Accounts).of(tenant, user as string);
    const never = Number.POSITIVE_INFINITY;
    if (revocations.some(({ liftedMs }) => liftedMs === never)) return;
    const revocation = { begunMs: world.nowMs, confirmedMs: never, liftingMs: never, liftedMs: never };
    const path = `tenants/${tenant}/revokedUsers/${user}`;
    revocations.push(revocation);
    await world.persist(() => world.admin.put(path));
    revocation.confirmedMs = world.nowMs;
    await world.clock.sleep(1000 * Number(seconds));
    revocation.liftingMs = world.nowMs;
    await world.persist(() => world.admin.delete(path));
    // A request whose response was lost may still take effect.
    if (world.isCalm(revocation.begunMs)) revocation.liftedMs = world.nowMs;
  },
});

const rotateIssuer = incident({
  name: 'rotate-issuer',
  choices: [''],
  text: () => 'The server switches to a new issuer of user tokens, and removes the old one',
  strike: (world, { tenant }) => world.fault(() => world.part(Accounts).rotate(tenant)),
});

const tokenTrouble = incident({
  name: 'token-trouble',
  choices: ['throws', 'hangs', 'returns its first token'],
  text: (trouble) => `The token function of a page ${trouble} for 15 s`,
  strike: (world, session, trouble) =>
    world.fault(async () => {
      const [first] = session.tokens;
      session.trouble = async () => {
        if (trouble === 'hangs') return new Promise(() => {});
        if (trouble === 'throws' || first === undefined || first.expiresMs > world.nowMs) throw new Error('/token responded with 502');
        return first.text;
      };
      await world.clock.sleep(15_000);
      session.trouble = undefined;
    }),
});

const closeClient = incident({
  name: 'close-reading-client',
  choices: [''],
  isForAll: true,
  text: () => 'A program that reads calls client.close()',
  strike(world, session) {
    session.closedMs = world.nowMs;
    return world.whileAlive(session.device, session.client.close());
  },
});

function announce(device: Device, names: readonly string[], persisted: boolean): void {
  for (const name of names) device.dispatch(Object.assign(new Event(name), { persisted }));
}

/** The browser keeps a page that the user has left in its back/forward cache, until the result is called. */
export function cachePage(device: Device): () => void {
  announce(device, ['pagehide', 'visibilitychange', 'freeze'], true);
  const thaw = device.freeze();
  return () => {
    thaw();
    announce(device, ['resume', 'visibilitychange', 'pageshow'], true);
  };
}

/** Some browsers close the sockets of a page that they keep. */
const leavePage = incident({
  name: 'leave-page',
  choices: ['never', '1', '30'],
  text: (seconds) => (seconds === 'never' ? 'A user closes a tab' : `A user leaves a page, and goes back to it after ${seconds} s`),
  strike: (world, { device }, seconds) =>
    world.fault(async () => {
      if (seconds === 'never') announce(device, ['pagehide', 'visibilitychange'], false);
      const comeBack = seconds === 'never' ? () => device.kill() : cachePage(device);
      for (const session of world.part(Sessions).open) session.hasLeft ||= session.device === device && seconds === 'never';
      device.closePageSockets();
      await (seconds === 'never' ? new Promise<void>((resolve) => world.clock.endOfTurn(resolve)) : world.clock.sleep(1000 * Number(seconds)));
      comeBack();
    }),
});

export const userKinds: readonly StepKind[] = [changeRights, switchUser, revoke, rotateIssuer, tokenTrouble, closeClient, leavePage];
