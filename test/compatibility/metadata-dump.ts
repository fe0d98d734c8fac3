import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MetadataStore } from '@daybook/metadata';
import { openZooKeeperStore } from '@daybook/metadata/zookeeper';
import { RealClock } from '@daybook/runtime/real';
import { pause, until } from '../cluster/processes.ts';

/** A ZooKeeper node. Bookies compare versions and sequence numbers with their disks to detect older metadata. */
interface DumpedNode {
  readonly base64: string;
  readonly version: number;
  readonly nextSequence: number;
  readonly children: Record<string, DumpedNode>;
}

const fileName = 'zookeeper.json';

async function withStore(url: string, task: (store: MetadataStore) => Promise<void>): Promise<void> {
  const store = await openZooKeeperStore({ url, clock: new RealClock() });
  await task(store).finally(() => store.close());
}

async function readChildren(store: MetadataStore, parent: string): Promise<DumpedNode['children']> {
  const children: DumpedNode['children'] = {};
  for (const name of await store.children(parent || '/')) {
    const path = `${parent}/${name}`;
    const node = await store.get(path);
    if (node === undefined) throw new Error(`${path} was deleted during the dump`);
    const { value, version, nextSequence } = node;
    children[name] = { base64: value.toString('base64'), version, nextSequence, children: await readChildren(store, path) };
  }
  return children;
}

/** ZooKeeper can set neither a version nor a counter, so this repeats the writes that raised them. */
async function writeChildren(store: MetadataStore, parent: string, nodes: DumpedNode['children']): Promise<void> {
  const write = async ([name, { base64, version, nextSequence, children }]: [string, DumpedNode]): Promise<void> => {
    const path = `${parent}/${name}`;
    const value = Buffer.from(base64, 'base64');
    await store.put(path, value, 'absent');
    await Promise.all(Array.from({ length: version }, () => store.put(path, value, 'any')));
    const raiseCounter = async (): Promise<void> =>
      store.delete((await store.put(`${path}/gone-`, value, 'absent', { sequential: true })).path, 'any');
    await Promise.all(Array.from({ length: nextSequence - Object.keys(children).length }, raiseCounter));
    await writeChildren(store, path, children);
  };
  await Promise.all(Object.entries(nodes).map(write));
}

/** Saves the metadata of a killed cluster in `folder`, once its ephemeral nodes are gone. */
export function dumpMetadata(url: string, folder: string): Promise<void> {
  return withStore(url, async (store) => {
    await until('the sessions have expired', 60_000, async () => {
      const members = [...(await store.children('/ledgers/available')), ...(await store.children('/loadbalance/brokers'))];
      return members.every((name) => name === 'readonly');
    });
    // A session without a registration may expire a tick or two later.
    await pause(3_000);
    writeFileSync(join(folder, fileName), JSON.stringify(await readChildren(store, '')));
  });
}

/** Writes the metadata that is saved in `folder` below an unused root. */
export function loadMetadata(url: string, folder: string): Promise<void> {
  return withStore(url, (store) => writeChildren(store, '', JSON.parse(readFileSync(join(folder, fileName), 'utf8'))));
}
