import { defineCheck } from '../checks.ts';
import { undeclaredIn } from '../machines/stored-state.ts';
import type { World } from '../world.ts';

/** A backup, like the other operations on a whole topic, knows only the state that is declared. */
const isDeclared = defineCheck(
  'state-undeclared',
  'backup.md',
  'A backup has all definitions, schemas, messages, idempotency keys and durable subscriptions',
);

export async function checkDeclaredState(world: World): Promise<void> {
  const undeclared = await undeclaredIn(world.storage);
  world.check(isDeclared, undeclared.length === 0, () => `state-kinds.ts does not declare ${undeclared.join(', ')}`);
}
