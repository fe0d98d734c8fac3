import { defineCheck } from '../../checks.ts';
import { apply } from '../../machines/commands.ts';
import type { StepKind } from '../../program.ts';
import { isRefusedPlan } from '../inspecting.ts';
import { type Sandbox, task, unlimited } from './sandbox.ts';

const keptStays = defineCheck('pruned-kept', 'cli.md', 'On an existing namespace or topic, these changes need `--allow-data-loss`');
const omittedStays = defineCheck('applied-omitted', 'cli.md', 'whatever the file omits stays as it is.');
const prunes = defineCheck('prune-leaves', 'cli.md', 'With `topics: {}` it deletes all topics of the namespace');

/** Each leaves messages in a topic without clients, and returns them. */
const fillings: Readonly<Record<string, (sandbox: Sandbox) => Promise<string[]>>> = {
  'messages that nobody has received': (sandbox) => sandbox.send(),
  async 'a backlog'(sandbox) {
    await sandbox.world.admin.put(`${sandbox.path}/subscription/billing`, 'earliest');
    return sandbox.send();
  },
  'a retention for ever on the topic': (sandbox) => retained(sandbox, sandbox.path),
  'a retention for ever on the namespace': (sandbox) => retained(sandbox, sandbox.namespacePath),
};

async function retained(sandbox: Sandbox, path: string): Promise<string[]> {
  await sandbox.world.admin.post(`${path}/retention`, unlimited);
  const texts = await sandbox.send();
  const consumer = sandbox.client.consumer(sandbox.name, 'billing', { start: 'earliest' });
  await sandbox.consume(keptStays, consumer, texts);
  await consumer.close();
  return texts;
}

export const prune: StepKind = task({
  name: 'prune',
  variants: Object.keys(fillings),
  share: 0.02,
  text: 'applies a file that lacks a topic with messages',
  async perform(sandbox, variant) {
    const { world, client, name, tenant } = sandbox;
    const texts = (await fillings[variant]?.(sandbox)) ?? [];
    await sandbox.change();
    await sandbox.producer.close();
    await sandbox.change();
    const file = JSON.stringify({ tenants: { [tenant]: { namespaces: { own: { topics: {} } } } } });
    const outcomeOf = (options: Parameters<typeof apply>[2]): Promise<string> => apply(world, file, options).catch(({ message }: Error) => message);
    await sandbox.expect(omittedStays, 'apply without --prune', () => outcomeOf({}), 'No changes.');
    const refusal = await outcomeOf({ prune: true });
    const isRefused = isRefusedPlan(refusal) && refusal.includes('--allow-data-loss');
    if (!world.check(keptStays, isRefused, () => `apply --prune on a ${sandbox.shape} topic with ${variant} gave: ${refusal}`)) return;
    const reader = client.reader(name, { startAfter: 'earliest' });
    await sandbox.receive(keptStays, reader, texts);
    await reader.close();
    await sandbox.change();
    await sandbox.expect(
      prunes,
      'apply --prune --allow-data-loss, when repeated',
      () => outcomeOf({ prune: true, allowDataLoss: true }),
      'No changes.',
    );
    await sandbox.expect(prunes, 'the topics after pruning', () => world.admin.get(`persistent/${tenant}/own`), []);
  },
});
