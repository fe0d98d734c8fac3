import t from 'tap';
import { parseTopicEpochs, topicEpochsText } from './topic-epochs.ts';

t.test('the text keeps the epoch of each partition, and stays short', async (t) => {
  const text = topicEpochsText([7, ...Array(9997).fill(2), -1]);
  t.equal(text, '7x1_2x9997_-1x1');
  t.same([0, 1, 9997, 9998, 9999].map(parseTopicEpochs(text)), [7, 2, 2, -1, undefined]);
  t.equal(parseTopicEpochs('new')(0), undefined);
});

t.test('invalid text is refused', async (t) => {
  for (const text of ['', '1', '1x1_', '-2x1', '1.5x1', '1x10000_1x1']) t.equal(parseTopicEpochs(text), undefined, text);
});
