import t from 'tap';
import { BrokerRefusal } from '../backup/broker-calls.ts';
import { runSteps } from './run-steps.ts';

t.test('a refused step → --allow-data-loss is suggested by the code of the error, whatever its text', async (t) => {
  const step = { sign: '~', text: 'subscription s', line: 3, request: ['PUT', 'path'] };
  for (const [code, reason, isSuggested] of [
    ['TOPIC_UNCONSUMED', 'reworded', true],
    ['TOPIC_FILTER_DISCARDS', 'reworded', true],
    ['TOPIC_FILTER_INVALID', "Invalid filter: key = 'unconsumed messages", false],
  ] as const) {
    const calls = { bytes: () => Promise.reject(new BrokerRefusal(reason, 412, code)) };
    const { message } = await runSteps(calls, [step], { source: 'file', replan: () => Promise.reject(new Error()) }).catch((error) => error);
    t.match(message, reason);
    t.equal(message.includes('--allow-data-loss'), isSuggested, code);
  }
});
