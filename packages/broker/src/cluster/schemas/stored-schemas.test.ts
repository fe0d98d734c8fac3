import { MemoryTree } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { StoredSchemas } from './stored-schemas.ts';

const topic = parseTopicName('rows');
const column = (index) => ({ name: `column_${index}`, type: ['null', 'string'], default: null });
const rows = (count, indent?) => {
  const fields = Array.from({ length: count }, (_, index) => column(index));
  return { type: 'AVRO', data: JSON.stringify({ type: 'record', name: 'Row', fields }, undefined, indent), properties: {} };
};

function twoBrokers() {
  const clock = new RealClock();
  const store = new MemoryTree().openSession({ clock });
  const reads = { count: 0 };
  const get = store.get.bind(store);
  store.get = (path) => {
    reads.count++;
    return get(path);
  };
  return { one: new StoredSchemas(store, clock), other: new StoredSchemas(store, clock), reads };
}

t.test('many clients bring a new schema to many versions → one new version, and few reads for each', async (t) => {
  const { one, reads } = twoBrokers();
  for (let count = 200; count < 220; count++) await one.add(topic, rows(count), 'FULL');
  reads.count = 0;
  t.same(await Promise.all(Array.from({ length: 10 }, () => one.add(topic, rows(220), 'FULL'))), Array(10).fill(20));
  t.ok(reads.count <= 15, `${reads.count} reads`);
  t.equal(await one.versionOf(topic, rows(203, 2)), 3, 'another spelling of a version');
  await t.rejects(one.add(topic, { ...rows(1), data: `${rows(300).data}]` }, 'FULL'), { code: 'SCHEMA_INVALID' });
});

t.test('another broker adds, deletes and replaces versions → the cache does not hide it', async (t) => {
  const { one, other } = twoBrokers();
  await one.add(topic, rows(1), 'FULL');
  await other.add(topic, rows(2), 'FULL');
  t.equal(await one.versionOf(topic, rows(2)), 1);
  await other.delete(topic, { force: true });
  for (const count of [3, 4]) await other.add(topic, rows(count), 'FULL');
  t.same([await one.versionOf(topic, rows(1)), await one.versionOf(topic, rows(3))], [undefined, 0]);
  await other.delete(topic, { force: false });
  t.equal(await one.add(topic, rows(3), 'FULL'), 3);
});
