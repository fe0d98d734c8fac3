import type { Client, Presence } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { Accounts } from '../../model/reading/accounts.ts';
import { Sessions } from '../../model/reading/sessions.ts';
import { catchUpMs } from '../../model/reading/trails.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

/* More members than a list has, and more handles than a user may have at once. */

const listsFirst = defineCheck(
  'presence-crowd',
  'reference/client.md',
  '`members` has the first 100 users by name, and `count` is exact up to 100,000.',
);

const usersCount = 104;

async function gather(world: World, tenant: Tenant): Promise<void> {
  const device = world.device('tabsOfCrowd');
  const accounts = world.part(Accounts);
  const topic = `${tenant}/shop/hall`;
  const names = Array.from({ length: usersCount }, (_, index) => `user${1000 + index}`);
  const clientOf = (user: string): Client => {
    accounts.of(tenant, user).rights = 'all';
    return device.client({ token: async () => (await accounts.issue(tenant, user, [topic], 900)).text });
  };
  const clients = names.map(clientOf);
  const handles: Presence[] = clients.map((client) => client.presence(topic));
  const expect = async (firstIndex: number): Promise<void> => {
    const due = `${usersCount - firstIndex} ${names.slice(firstIndex, firstIndex + 100)}`;
    const textOf = ({ count, members }: Presence): string => `${count} ${[...members.keys()].sort()}`;
    const wrong = (): Presence | undefined => handles.slice(firstIndex).find((handle) => device.isAlive && textOf(handle) !== due);
    await world.until(() => wrong() === undefined || !world.isCalm(world.nowMs), catchUpMs);
    await world.until(() => world.isCalm(world.nowMs), 2 * catchUpMs);
    await world.until(() => wrong() === undefined, catchUpMs);
    world.check(listsFirst, wrong() === undefined, () => `${firstIndex} of ${usersCount} have left, and one sees ${textOf(wrong() as Presence)}`);
  };
  await expect(0);
  await world.whileAlive(device, Promise.all(handles.slice(0, 2).map((handle) => handle.close())));
  await expect(2);
  await world.whileAlive(device, Promise.all(clients.map((client) => client.close())));
}

export const crowd: StepKind<{ readonly tenant: Tenant }> = {
  name: 'presence-crowd',
  role: 'feature',
  weight: 0.3,
  needs: ['presence'],
  isOpening: true,
  draw: ({ tenant }) => ({ tenant }),
  run: (world, { tenant }) => gather(world, tenant),
  print: ({ tenant }) => `// ${usersCount} users join ${tenant}/shop/hall, and then the first two leave.`,
};

const handles = ['reader', 'inbox', 'presence', 'tableView'] as const;

interface Churn {
  readonly tenant: Tenant;
  readonly device: string;
  readonly variant: (typeof handles)[number];
  readonly count: number;
  readonly openMs: number;
}

/** As a page does whose user clicks through its views. Only a leak lets that reach the user's limits. */
export const churn: StepKind<Churn> = {
  name: 'open-and-close',
  role: 'feature',
  variants: handles,
  weight: 0.5,
  needs: ['read'],
  draw: ({ tenant, pick, random, earlier }) => ({
    tenant,
    device: pick(['web1', 'tabAnn1', 'tabBob', 'tabCy2']),
    variant: pick(handles),
    count: earlier(churn).length === 0 && random.chance(0.1) ? 210 : 3,
    openMs: pick([0, 1, 3, 10, 60]),
  }),
  async run(world, args) {
    const session = world.part(Sessions).of(args);
    const topic = world.part(Topics).of(args.tenant);
    const begunMs = world.nowMs;
    // An inbox or a member would change what the other steps expect of their topic.
    const name = args.variant === 'reader' ? topic.name : `${args.tenant}/shop/side`;
    for (let index = 0; index < args.count && !session.isOver; index++) {
      const handle = session.client[args.variant](name);
      let isClosed = false;
      handle.ready().catch((error) => isClosed || session.failed(`${args.variant} number ${index + 1}`, topic, begunMs, error));
      await world.clock.sleep(args.openMs);
      isClosed = true;
      await world.whileAlive(session.device, handle.close());
      await world.clock.sleep(50);
    }
  },
  print: ({ device, variant, count, openMs }) => `// ${count} times, ${device} calls ${variant}(), and close() ${openMs} ms later.`,
};
