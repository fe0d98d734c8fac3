import { deepEqual, equal, match } from 'node:assert/strict';
import { codeBlocks } from '../../docs/code-blocks.ts';
import { chart, release } from '../cluster.ts';
import { bookie, type World } from '../world.ts';

/** The image is loaded already, and the autoscaler needs volumes that enforce their size. */
const prelude = `
docker() { :; }
kind() { :; }
helm() { if [ "$1" = install ]; then command helm "$@" --set bookie.persistence.storageClass=sized; else command helm "$@"; fi; }
daybook() { node packages/cli/bin/daybook.js "$@" || [ "$1 $?" = 'doctor 3' ]; }
`;

/** Runs the examples of docs/kubernetes.md in their order, and checks what each promises. */
export async function followManual(world: World): Promise<string> {
  const { cluster } = world;
  const blocks = codeBlocks().filter(({ runBy }) => runBy === 'test/kubernetes/rows/manual.ts');
  const run = async (title: string): Promise<string> => {
    const { language, text, title: next } = blocks.shift() ?? {};
    equal(next, title);
    const upgrade = `helm upgrade ${release} ${chart} --reuse-values --wait --wait-for-jobs --values - <<'END'\n${text}END`;
    const variables = title === 'Install' ? {} : { DAYBOOK_URL: cluster.url, DAYBOOK_TOKEN: await world.token() };
    return await cluster.shell(prelude + (language === 'yaml' ? upgrade : text), variables);
  };

  match(await run('Install'), /Phase: +Succeeded/);
  await world.serving(3);

  await cluster.kubectl('label', 'nodes', '--all', '--overwrite', 'disk=nvme');
  const authority = await cluster.kubectl('get', 'configmap', 'kube-root-ca.crt', '--output=jsonpath={.data.ca\\.crt}');
  await cluster.kubectl('create', 'configmap', 'company-ca', `--from-literal=ca.crt=${authority}`);
  await run('Pods');
  await world.serving(3);
  equal(await cluster.exec(await cluster.reachablePod('broker'), ['sh', '-c', 'cat $NODE_EXTRA_CA_CERTS']), authority);
  equal(await cluster.kubectl('get', 'pod', bookie(0), '--output=jsonpath={.spec.nodeSelector.disk}'), 'nvme');

  await run('Declare topics');
  deepEqual(await world.rest('persistent/acme/orders/created/subscriptions'), ['billing']);

  await run('Scale or decommission bookies');
  await world.serving(5);

  await run('Autoscale bookies');
  await world.until(
    'the autoscaler has decided',
    180_000,
    async () => (await world.rest<{ scaling?: object }>('bookies/storage')).scaling !== undefined,
  );

  await run('Grow volumes');
  await world.until('five bookies have 1 TiB', 120_000, async () => {
    const { bookies } = await world.rest<{ bookies: { totalBytes?: number }[] }>('bookies/storage');
    return bookies.filter(({ totalBytes }) => totalBytes === 1024 ** 4).length === 5;
  });
  await world.whole();

  await run('Grow ZooKeeper');
  await world.recovered(5);
  equal(await cluster.replicas('zookeeper'), 3);

  await run('Rolling upgrade');
  await world.serving(5);
  await world.whole();
  deepEqual(blocks, []);
  await world.clear();
  await cluster.kubectl('delete', 'configmap', 'company-ca');
  return 'every example did what the page says';
}
