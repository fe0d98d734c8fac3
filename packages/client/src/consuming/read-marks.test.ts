import t from 'tap';
import { ReadMarks } from './read-marks.ts';

t.test('a received message that another device marks before the broker has listed it is a change', async (t) => {
  const marks = new ReadMarks();
  const id = '1:0:-1:-1';
  const upTo = (entry: number) => ({ from: '', to: `@1:${entry}:-1:0`, unread: [], count: 0 });
  marks.replace(upTo(0));
  marks.received(id);
  t.notOk(marks.isRead(id));
  t.same([marks.apply(upTo(1)), marks.isRead(id)], [true, true]);
  t.notOk(marks.apply(upTo(2)), "other users' messages are no change");
});
