import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity, Rule, Target } from '../../common/contract/gate.ts';

type Gate = { check(rule: Rule, identity: Identity, target: () => Target): Promise<void> };

/** Whether a client has a permission that its request does not depend on. */
export async function passes(gate: Gate, rule: Rule, identity: Identity, target: Target): Promise<boolean> {
  try {
    await gate.check(rule, identity, () => target);
    return true;
  } catch (error) {
    if (authErrors.FORBIDDEN.is(error)) return false;
    throw error;
  }
}
