import t from 'tap';
import { SlotOwners } from './slot-owners.ts';

const slots = Array.from({ length: 2000 }, (_, index) => index * 31);

t.test('a join or leave moves only the slots of that consumer, in small and large groups', async (t) => {
  const members = Array.from({ length: 60 }, (_, index) => ({ consumerName: `consumer-${index % 50}`, keyRanges: undefined }));
  const owners = new SlotOwners<(typeof members)[number]>();
  const assignment = () => slots.map((slot) => owners.ownerOf(slot));
  for (const change of ['add', 'remove'] as const) {
    for (const member of members) {
      const before = assignment();
      owners[change](member);
      const after = assignment();
      t.equal(after.includes(member), change === 'add');
      t.ok(after.every((owner, index) => owner === before[index] || owner === member || before[index] === member));
    }
  }
});

t.test('a slot outside all key ranges has no owner until one joins', async (t) => {
  const owners = new SlotOwners();
  const add = (first: number) => owners.add({ consumerName: `from-${first}`, keyRanges: [{ first, last: first + 4 }] });
  const names = () => [0, 394, 395].map((slot) => owners.ownerOf(slot)?.consumerName);
  for (let first = 0; first < 400; first += 10) add(first);
  t.strictSame(names(), ['from-0', 'from-390', undefined]);
  add(395);
  t.strictSame(names(), ['from-0', 'from-390', 'from-395']);
});
