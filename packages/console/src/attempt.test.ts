import t from 'tap';
import { Attempt, CallFailed, covers, OutcomeUnknown, Unconfirmed } from './attempt.ts';

/** Runs `act` against a broker that gives these answers, and returns what the user is told. */
async function outcome(answers: unknown[], act: (attempt: Attempt, cancel: () => void) => Promise<unknown>, confirmed: string[] = []) {
  const closed = new AbortController();
  const sent: object[] = [];
  const call = async (_path, options) => {
    sent.push(options);
    const answer = await answers.shift();
    closed.signal.throwIfAborted();
    if (answer instanceof Error) throw answer;
    return answer;
  };
  const attempt = new Attempt({ call, pause: async () => {}, signal: closed.signal, confirmed: new Set(confirmed) });
  const error = await act(attempt, () => closed.abort()).then(
    () => undefined,
    (failure) => attempt.explain(failure),
  );
  return { error, sent };
}

const send = (attempt: Attempt) => attempt.send('/x', 'POST');
const down = new CallFailed(0, 'Down.');

t.test('a failure → says whether the change was sent, refused, made in part or may have been made', async (t) => {
  t.equal((await outcome([], () => Promise.reject(down))).error.message, 'Not sent. Down.');
  for (const failure of [down, new CallFailed(504, 'Late'), new SyntaxError('Bad JSON')])
    t.type((await outcome([failure], send)).error, OutcomeUnknown);
  for (const refusal of [new CallFailed(412, 'No'), new CallFailed(503, 'Full', 'TOPIC_QUOTA_EXCEEDED')])
    t.equal((await outcome([refusal], send)).error, refusal);
  t.match((await outcome([null, new CallFailed(403, 'No')], (one) => send(one).then(() => send(one)))).error.message, 'Only a part');
  t.match((await outcome([null], (one) => send(one).then(() => Promise.reject(down)))).error.message, 'accepted the change, but');
});

t.test('a cancellation → sends nothing more, and admits a request that is on its way', async (t) => {
  t.same(await outcome([], (one, cancel) => Promise.resolve(cancel()).then(() => send(one))), { error: undefined, sent: [] });
  t.match((await outcome([null], (one, cancel) => Promise.all([send(one), cancel()]))).error.message, 'already been sent');
});

t.test('an edit → is sent only over the value that was shown, with its version', async (t) => {
  const save = (stored) => async (one) => {
    await one.requireUnchanged({ shown: [1], read: async () => stored, version: async () => '"v"' });
    await send(one);
  };
  t.match(await outcome([null], save([1])), { sent: [{ version: '"v"' }] });
  t.match(await outcome([null], save([2])), { error: { message: 'changed elsewhere' }, sent: { length: 0 } });
});

t.test('a warning → stops the attempt until the user has seen that very one', async (t) => {
  const act = async (one) => one.confirm('Deletes');
  t.type((await outcome([], act, ['Other'])).error, Unconfirmed);
  t.equal((await outcome([], act, ['Deletes'])).error, undefined);
});

t.test('a read-back → waits for a late broker, and reports what is stored instead', async (t) => {
  const readBack = (values) => (one) =>
    one.readBack(
      async () => values.shift() ?? 0,
      (stored) => stored === 5,
    );
  t.equal((await outcome([], readBack([0, 0, 5]))).error, undefined);
  t.match((await outcome([], readBack([]))).error.message, 'now reports 0');
  t.ok(covers({ a: { b: 1, c: 2 }, list: ['y', 'x'] }, { a: { b: 1 }, list: ['x', 'y'] }));
  for (const [stored, entered] of [
    [0, 0.5],
    [{}, { a: { b: 1 } }],
    [['x', 'y'], ['x']],
    [undefined, false],
  ])
    t.notOk(covers(stored, entered));
});
