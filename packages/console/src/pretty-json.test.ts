import * as fc from 'fast-check';
import t from 'tap';
import { prettyJson } from './pretty-json.ts';

const textOf = (json: string) =>
  prettyJson(json)
    ?.map(({ text }) => text)
    .join('');

t.test('any object or list → laid out as JSON.stringify does it', async () => {
  await fc.assert(
    fc.property(fc.oneof(fc.array(fc.jsonValue()), fc.dictionary(fc.string(), fc.jsonValue())), (value) => {
      const json = JSON.stringify(value);
      return textOf(json) === JSON.stringify(JSON.parse(json), null, 2);
    }),
  );
});

t.test('what JavaScript would change stays; what is no structure is none', async (t) => {
  t.equal(textOf('{"id":9007199254740993,"id":1.50}'), '{\n  "id": 9007199254740993,\n  "id": 1.50\n}');
  for (const text of ['17', '"text"', 'null', '{', 'hello']) t.equal(prettyJson(text), undefined, text);
});
