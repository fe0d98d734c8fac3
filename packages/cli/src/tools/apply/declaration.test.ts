import t from 'tap';
import { parseDeclaration } from './declaration.ts';
import { parseSource, yamlText } from './yaml-format.ts';

const inTopic = (...lines: string[]) =>
  ['tenants:', '  a:', '    namespaces:', '      n:', '        topics:', '          t:', ...lines.map((line) => `            ${line}`)].join('\n');
const topicsOf = (text: string) => parseDeclaration(text, 'f').get('a').value.namespaces.value.get('n').value.topics.value;

t.test('declaration: a mistake → its line and its cause', async (t) => {
  const mistakes: [string, RegExp][] = [
    ['', /line 1: the file declares nothing/],
    ['# only a comment\ntenants:\n', /declares nothing/],
    ['tenants: {}\n---\ntenants: {}', /line 2: .*one document/],
    ['tenants:\n\ta: {}', /line 2: .*[Tt]abs/],
    ['{"tenants":\n {"a": {}', /line 2: .*ends too early/],
    ['{"tenants": {"a": {},\n"a": {}}}', /line 2: tenants.a: duplicate key, first on line 1/],
    ['tenants: [a]', /expected a map of names/],
    ['tenants:\n  a b: {}', /line 2: .*Tenant name is not valid/],
    ['tenants: {pulsar: {}}', /belongs to the brokers/],
    ['tenants: {a: {quotas: {maxTopic: 1}}}', /Did you mean maxTopics/],
    ['tenants: &all {a: {namespaces: {n: {topics: {t: {schema: {definition: *all}}}}}}}', /exceeds/],
    ['tenants: &all {<<: *all}', /exceeds/],
    [inTopic('partition: 3'), /line 7: .*t.partition: unknown key. Did you mean partitions\?/],
    [inTopic('partitions: 1.5'), /line 7: .*whole number/],
    [inTopic('partitions: 010'), /leading zeros/],
    [inTopic('partitions:'), /whole number/],
    [inTopic('partitions: 2', 'segments: 2'), /line 8: .*either/],
    [inTopic('grants: {app: [read]}'), /unknown value "read"/],
    [inTopic('grants:', '  app: [*all]'), /line 8: .*no anchor/],
    [inTopic('policies:', '  messageTTL: 1h'), /line 8: .*number of seconds/],
    [inTopic('policies:', '  messageTTL:'), /line 8: .*expected a whole number of seconds/],
    [inTopic('policies:', '  retention:', '    retentionTimeInMinute: 5'), /line 9: .*Did you mean retentionTimeInMinutes/],
    [inTopic('policies: {retention: {retentionTimeInMinutes: 5}}'), /single time or size limit/],
    [inTopic('policies: {backlogQuota: {}}'), /Did you mean backlogQuotaMap/],
    [inTopic('policies: {backlogQuotaMap: {destination_storage: {limitTime: 5, policy: producer_exception}}}'), /limitSize is missing/],
    [inTopic().replace(' t:', ' t-partition-0:'), /line 6: .*is a partition/],
    [inTopic().replace(' t:', ' __change_events:'), /system topic/],
    [inTopic().replace(' t:', ' a/b:'), /slash/],
  ];
  for (const [text, cause] of mistakes) t.throws(() => parseDeclaration(text, 'f'), cause, String(cause));
});

t.test('declaration: anchors, merges, JSON with tabs and comments, CRLF', async (t) => {
  const shared = `${inTopic('partitions: 3').replace(' t:', ' t: &base')}\n          u: {<<: *base, grants: {007: [consume]}}\n`;
  const { shape, grants } = topicsOf(shared.replaceAll('\n', '\r\n')).get('u').value;
  t.same([shape.value, [...grants.value.keys()]], [{ kind: 'partitioned', count: 3 }, ['007']]);
  const json = JSON.stringify({ tenants: { a: { namespaces: { n: { topics: { '<<': { partitions: '2' } } } } } } }, undefined, '\t');
  t.match(topicsOf(`// generated\n${json}`).get('<<'), { line: 8, value: { shape: { value: { count: 2 } } } });
});

t.test('yamlText: any name survives, and no control reaches the terminal', async (t) => {
  const names = ['<<', '007', 'null', 'yes', '__proto__', ' a: b #c', '*', 'a\nb', '\u202e\u009b', '\ufeff', 'é😀', 'x'.repeat(1024)];
  const text = yamlText(new Map(names.map((name) => [name, [name]])));
  t.notMatch(text, /[\u202e\u009b]/);
  const read = Array.from(parseSource(text, 'f').entries(), ([name, list]) => [name, list.data()]);
  t.strictSame(
    read,
    names.map((name) => [name, [name]]),
  );
});
