import t from 'tap';
import { tableText } from './output.ts';

t.test('table: more rows than a call can have arguments → all of them, aligned', async (t) => {
  const rows = Array.from({ length: 150_000 }, (_, id) => ({ id, state: 'open' }));
  const lines = tableText(rows, 'none').split('\n');
  t.strictSame([lines.length, lines[1], lines.at(-1)], [150_001, '0       open', '149999  open']);
});
