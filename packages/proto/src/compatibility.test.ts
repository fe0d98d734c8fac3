import t from 'tap';
import { blockValue, bookieCodeNumbers, bytesValue, numberValue, parseTextFormat, quoteText, textValue } from './compatibility.js';

t.test('deprecated text format: quoted values and blocks → read back', async (t) => {
  const bytes = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  const [name, block] = parseTextFormat(`name: ${quoteText('é "x"')} # comment\nblock { size: -3 bytes: ${quoteText(bytes)} }`);
  const [size, quoted] = blockValue(block);
  t.same([textValue(name), numberValue(size), bytesValue(quoted)], ['é "x"', -3, bytes]);
  t.throws(() => parseTextFormat('block {'), /is not closed/);
  t.equal(bookieCodeNumbers.FENCED, 504);
});
