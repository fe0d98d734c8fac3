import t from 'tap';
import { BundledTopics } from './bundled-topics.ts';

t.test('a bundle is needed while another topic is in it, or does not know its bundle yet', async (t) => {
  const topics = new BundledTopics();
  const opening = { bundle: undefined };
  topics.set('a', { bundle: 'x' }).set('a', { bundle: 'x' });
  t.same([topics.isNeeded('x', 'a'), topics.isNeeded('x', 'b')], [false, true]);
  topics.set('b', opening);
  t.ok(topics.isNeeded('x', 'a'));
  topics.assign('b', opening, 'y');
  t.same([topics.isNeeded('x', 'a'), topics.isNeeded('y', 'a')], [false, true]);
  topics.delete('b');
  t.notOk(topics.isNeeded('y', 'a'));
});
