import { createLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { tokenOf } from '../../front-ends/shared/testing/tokens.ts';
import { AuditLog } from './audit-log.ts';

function logged(format: 'text' | 'json') {
  const lines: string[] = [];
  const timers: (() => void)[] = [];
  const clock = Object.assign(new RealClock(), { after: (_ms, task) => ({ cancel() {}, id: timers.push(task) }) });
  const audit = new AuditLog({ clock, logger: createLogger({ clock, format, write: (line) => lines.push(line) }) });
  return { audit, lines, entries: () => lines.map((line) => JSON.parse(line)), endWindow: () => timers.pop()?.() };
}

const by = (role: string | undefined, topic = 't', host = '10.0.0.1') =>
  ({ caller: { role, address: `/${host}:5000`, protocol: 'binary' }, action: 'producer', target: { topic } }) as const;

t.test('names that imitate fields, lines or escapes, or hold a token → one line with the real fields only', async (t) => {
  const token = await tokenOf('root');
  for (const format of ['text', 'json'] as const) {
    const { audit, lines } = logged(format);
    const forged = Object.fromEntries(
      'role address protocol action method outcome text level component error'.split(' ').map((name) => [name, 'forged']),
    );
    audit.changed({ ...by('alice'), target: { ...forged, topic: `a role=root\nchanged over REST \u001b[2J\u009b\u2028\ud800" ${token}` } });
    t.equal(lines.length, 1);
    t.match(lines[0], /^[ -~]+\n$/);
    t.notMatch(lines[0], /forged|role=root|changed over REST|eyJ/);
    t.match(lines[0], /alice.*a%20role%3Droot%0A/);
  }
});

t.test('a flood of refusals → a summary, and no change or other source is hidden', async (t) => {
  const { audit, entries, endWindow, lines } = logged('json');
  for (let count = 0; count < 1000; count++) audit.refused(by('noisy'), authErrors.FORBIDDEN);
  audit.refused(by('noisy', 'another-topic'), authErrors.FORBIDDEN);
  audit.refused(by('noisy'), topicErrors.TOO_MANY_TOPICS(1));
  audit.refused(by('quiet'), authErrors.FORBIDDEN);
  audit.refused(by('quiet'), topicErrors.NOT_FOUND('no refusal'));
  for (let count = 0; count < 100; count++) audit.changed(by('noisy'));
  endWindow();
  t.equal(lines.length, 10 + 3 + 100 + 1);
  t.match(entries().slice(10, 13), [{ topic: 'another-topic' }, { code: 'TOPIC_TOO_MANY_TOPICS' }, { role: 'quiet', outcome: 'refused' }]);
  t.match(entries().at(-1), { text: 'entries suppressed', role: 'noisy', address: '/10.0.0.1', code: 'AUTH_FORBIDDEN', suppressed: 990 });
  audit.refused(by('noisy'), authErrors.FORBIDDEN);
  t.match(entries().at(-1), { outcome: 'refused', topic: 't' }, 'the next window starts afresh');
});

t.test('a flood from many hosts on many targets → bounded, counted in full at close, and a role still gets its entry', async (t) => {
  const { audit, entries } = logged('json');
  for (let count = 0; count < 5000; count++) audit.refused(by(undefined, `t${count}`, `host-${count}`), authErrors.MISSING);
  audit.refused(by('quiet'), authErrors.FORBIDDEN);
  audit.close();
  t.equal(entries().length, 100 + 50 + 2);
  t.match(entries().slice(-2), [
    { role: 'quiet', address: '/10.0.0.1:5000' },
    { address: '*', suppressed: 4850, examples: /^producer:t150,/ },
  ]);
});

t.test("a flood of a user's changes → a summary, and another user's change is recorded", async (t) => {
  const { audit, entries, endWindow } = logged('json');
  const byUser = (name: string) => ({ ...by(name), caller: { ...by(name).caller, user: { name } } });
  for (let count = 0; count < 500; count++) {
    audit.changed(byUser('noisy'));
    audit.created(byUser('noisy'));
  }
  audit.changed(byUser('quiet'));
  endWindow();
  t.match(entries().slice(10), [{ role: 'quiet' }, { role: 'noisy', outcome: 'changed', suppressed: 990 }]);
});
