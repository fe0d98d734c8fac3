import { SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { Subject } from './message-filter.ts';
import { parseFilter, storedFilterLimits } from './parse-filter.ts';

const subject = (partitionKey?: string, properties: object = {}) =>
  new Subject({ partitionKey, properties: Object.entries(properties).map(([key, value]) => ({ key, value })) });

t.test('each operator, and precedence', async (t) => {
  const message = subject("o'k", { region: 'eu', 'a b': '', 'x.y': '1' });
  const matching = ["key = 'o''k'", "properties.region in ('us','eu')", "properties.'a b' EXISTS", "properties.x.y != '2'", "properties.none != ''"];
  matching.push("key starts with 'o'", "key = 'no' AND key = 'no' OR key EXISTS", "NOT key = 'no' AND key EXISTS");
  const others = [
    "key = 'O''K'",
    "properties.none = ''",
    "properties.none STARTS WITH ''",
    "key = 'no' AND (key = 'no' OR key EXISTS)",
    'properties.key EXISTS',
  ];
  t.same(
    [...matching, ...others].filter((text) => parseFilter(text).matches(message)),
    matching,
  );
});

t.test('bad filters → an error with the cause', async (t) => {
  const causes = {
    'character 7, found "a"': 'key = a',
    'character 7': "key = 'open",
    'found the end': "key IN ('a'",
    'AND, OR or the end': "key EXISTS 'a'",
    'key or properties': "value = 'a'",
    'only the filter of a token': 'key = $role',
    'levels deep': `${'('.repeat(30)}key EXISTS${')'.repeat(30)}`,
    'longer than 4096': `key = '${'x'.repeat(4096)}'`,
  };
  for (const [cause, text] of Object.entries(causes)) t.throws(() => parseFilter(text), { code: 'TOPIC_FILTER_INVALID', message: cause });
});

t.test('random filters → the canonical text means the same, and every match has one of the terms', async (t) => {
  const random = new SimRandom(1);
  const pick = <T>(...items: T[]): T => items[random.u32() % items.length];
  const value = () => pick("'a'", "'b'", "'ab'", "''''");
  const comparison = () =>
    `${pick('key', 'properties.p', "properties.''")} ${pick(`= ${value()}`, `!= ${value()}`, `IN (${value()}, ${value()})`, `STARTS WITH ${value()}`, 'EXISTS')}`;
  const condition = (depth: number): string =>
    depth === 0
      ? comparison()
      : pick(
          () => `NOT ${condition(depth - 1)}`,
          () => `(${condition(depth - 1)} ${pick('AND', 'OR')} ${condition(depth - 1)})`,
          comparison,
        )();
  const values = [undefined, 'a', 'b', 'ab', "'"];
  const messages = values.flatMap((key) => values.map((p) => subject(key, p === undefined ? { '': 'a' } : { p })));
  const wrong: string[] = [];
  for (let round = 0; round < 1000; round++) {
    const filter = parseFilter(condition(4)).and(parseFilter(condition(1)));
    const again = parseFilter(filter.text, { limits: storedFilterLimits });
    const hasTerm = (message: Subject) => filter.terms?.some(([field, text]) => message.get(field) === text) !== false;
    if (again.text !== filter.text || messages.some((one) => filter.matches(one) !== again.matches(one) || (filter.matches(one) && !hasTerm(one))))
      wrong.push(filter.text);
  }
  t.same(wrong, []);
});

t.test('values and operands in another order → the same filter', async (t) => {
  const one = parseFilter("key IN ('b', 'a') AND (properties.x = '1' OR NOT properties.y IN ('2', '1')) AND properties.z IN ('1', '2')");
  const other = parseFilter("properties.z IN ('2', '1') AND (NOT properties.y IN ('1', '2') OR properties.x = '1') AND key IN ('a', 'b', 'a')");
  t.same([other.text, other.required], [one.text, one.required]);
  t.equal(parseFilter(one.text).text, one.text);
  t.ok(parseFilter("key IN ('a', 'b') OR key EXISTS").includes(parseFilter("key EXISTS OR key IN ('b', 'a')")));
});
