import { startDaybook } from 'daybook/testing';
import t from 'tap';
import { acceptedDifferences, accepts, differencesOf, withoutChance } from './differences.ts';
import { filled, prepare, recordedAnswers } from './fixture.ts';

t.test('the HTTP calls that pulsar-admin makes → answered as a real Pulsar did, but for differences with a reason', async (t) => {
  const daybook = await startDaybook({ memory: true });
  t.teardown(() => daybook.close());
  const ledger = await prepare(daybook.url);
  const accepted = acceptedDifferences();
  for (const { command, calls } of recordedAnswers()) {
    for (const { method, path, contentType, body, status, answer } of calls) {
      const response = await fetch(daybook.url + filled(path, ledger).replace('{time}', '1'), {
        method,
        ...(contentType !== undefined && { headers: { 'content-type': contentType } }),
        ...(body !== undefined && { body: filled(body, ledger) }),
      });
      const said = withoutChance(await response.text(), ledger);
      const differences = [
        ...(response.status === status ? [] : [{ command, at: 'status', pulsar: String(status), daybook: String(response.status) }]),
        ...(answer === undefined ? [] : differencesOf(command, answer, said, 'asked')),
      ];
      t.same(
        differences.filter((difference) => !accepted.some((each) => accepts(each, difference))),
        [],
        `${command}: ${method} ${path}`,
      );
    }
  }
});

t.test('masking → replaces a timestamp, but not a fraction with the same digits', async (t) => {
  t.equal(withoutChance('[1798464672463,256.1798464672463]', '7'), '[{time},256.1798464672463]');
});
