import type { Client, Payload, SendOptions } from '@daybook/client';
import type { Device } from '../../../machines/device.ts';
import { type Topic, Topics } from '../../../model/topics.ts';
import type { Tenant } from '../../../program.ts';
import type { World } from '../../../world.ts';

/* The recipes have topics of their own, and a service manager for their programs. */

/** Runs a program, and runs it again when it fails or dies. The result stops it. */
export function keepRunning(
  world: World,
  tenant: Tenant,
  name: string,
  program: (client: Client, device: Device) => Promise<unknown>,
): () => Promise<void> {
  let isStopped = false;
  let stop = async (): Promise<void> => {};
  const supervise = async (): Promise<void> => {
    while (!isStopped) {
      const device = world.device(name);
      const client = device.client({ token: world.serviceToken(tenant) });
      stop = async () => {
        if (device.isAlive) await world.whileAlive(device, client.close());
      };
      const hasEnded = await world
        .whileAlive(
          device,
          program(client, device).then(() => true),
        )
        .catch((error) => {
          if (error.code === undefined) throw error;
          world.note(`${name} has failed: ${error.message}`);
        });
      await stop();
      if (hasEnded) return;
      await world.clock.sleep(1000);
    }
  };
  void supervise();
  return () => {
    isStopped = true;
    return stop();
  };
}

/** Whether the message is stored. */
export function trySend(world: World, { name }: Topic, payload: Payload, options: SendOptions = {}): Promise<boolean> {
  return world.operator
    .producer(name)
    .send(payload, options)
    .then(Boolean, () => false);
}

/** Whether a policy of the namespace, or the passing of days, may have removed what was stored since then. */
export function mayHaveLost(world: World, tenant: Tenant, sinceMs: number): boolean {
  const { discardedUntilMs, trimmedUntilMs } = world.part(Topics).of(tenant);
  return Math.max(discardedUntilMs, trimmedUntilMs, world.nowMs - 3_600_000) >= sinceMs;
}

/** Waits for a condition until the world has been calm for a while. */
export async function eventually(world: World, isDone: () => boolean): Promise<boolean> {
  const beganMs = world.nowMs;
  await world.until(() => isDone() || (world.nowMs > beganMs + patienceMs && world.isCalm(world.nowMs - patienceMs)), Number.POSITIVE_INFINITY);
  return isDone();
}

const patienceMs = 120_000;
