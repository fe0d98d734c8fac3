import { defineCheck } from '../../checks.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import type { StepKind } from '../../program.ts';
import { noRetention, type Sandbox, task } from './sandbox.ts';

const compactionEnds = defineCheck('compaction-fails', 'concepts.md', 'Compaction keeps the latest message of each key in a *view* of the topic');
const getsState = defineCheck('compacted-subscription', 'concepts.md', 'So do readers and Exclusive and Failover consumers with `readCompacted`.');

const keys = [...'abcdef'];

interface Frame {
  readonly messageId: string;
  readonly key: string;
  readonly payload: string;
  readonly properties: { readonly round: string };
}

async function compact(sandbox: Sandbox): Promise<void> {
  const { admin } = sandbox.world;
  await admin.put(`${sandbox.path}/compaction`);
  const look = async (): Promise<string[]> => {
    const paths = await sandbox.partitionPaths();
    const states = (await Promise.all(paths.map((path) => admin.get(`${path}/compaction`)))) as { status: string }[];
    return states.map(({ status }) => status).filter((status) => status === 'RUNNING' || status === 'ERROR');
  };
  await sandbox.expect(compactionEnds, 'the compactions that have not succeeded', look, []);
}

/** The client library has `readCompacted` only for readers. Added partitions leave a key's messages in any order, so its latest round counts. */
async function expectRows(sandbox: Sandbox, wanted: readonly string[]): Promise<void> {
  const { world, path } = sandbox;
  const url = `${world.brokers[0]?.url}/ws/v2/consumer/${path}/state?readCompacted=true&subscriptionInitialPosition=Earliest`;
  const socket = world.device('operator').webSocket(url, signToken({ sub: superuser }));
  const latest = new Map<string, Frame>();
  socket.on('message', (data) => {
    const frame = JSON.parse(String(data)) as Frame;
    if (Number(frame.properties.round) > Number(latest.get(frame.key)?.properties.round ?? -1)) latest.set(frame.key, frame);
    socket.send(JSON.stringify({ messageId: frame.messageId }));
  });
  const rows = async (): Promise<string[]> => [...latest.values()].flatMap(({ key, payload }) => (payload ? `${key}=${atob(payload)}` : [])).sort();
  await world.clock.sleep(10_000);
  await sandbox.expect(getsState, 'the rows of a compacted subscription', rows, wanted);
  socket.send(JSON.stringify({ type: 'unsubscribe' }));
  await sandbox.expectSubscriptions([]);
  socket.terminate();
}

export const subscribeCompacted: StepKind = task({
  name: 'subscribe-compacted',
  variants: ['without a TTL', 'after a TTL has passed'],
  text: 'compacts a topic that retains nothing else, and subscribes to its view',
  async perform(sandbox, variant) {
    const { world, namespacePath } = sandbox;
    const put = (round: number, some: readonly string[], text: string): Promise<unknown> =>
      Promise.all(some.map((key) => sandbox.producer.send(text, { key, properties: { round: `${round}` } })));
    await world.admin.post(`${namespacePath}/retention`, noRetention);
    await world.admin.put(`${namespacePath}/compactionThreshold`, 1_000_000);
    await world.clock.sleep(1000);
    await put(1, keys, 'old');
    await sandbox.change();
    await put(2, ['a', 'b', 'c'], '');
    await compact(sandbox);
    await sandbox.change();
    await put(3, ['c', 'd'], 'new');
    await put(4, ['e'], '');
    if (variant === 'after a TTL has passed') {
      await compact(sandbox);
      await world.admin.post(`${namespacePath}/messageTTL`, 10);
      await world.clock.sleep(70_000);
    }
    await sandbox.change();
    await expectRows(sandbox, ['c=new', 'd=new', 'f=old']);
  },
});
