import { once } from 'node:events';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import t from 'tap';
import { WebSocket } from 'ws';
import { codeBlocks } from './code-blocks.ts';

const [fiveLines = '', binaryFrame = '', messagesOf = ''] = codeBlocks()
  .filter(({ page, language }) => page === 'docs/reference/websocket-api.md' && language === 'js')
  .map(({ text }) => text);

t.test('docs/reference/websocket-api.md: five lines that work → the consumer prints what the producer sent', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const sockets: WebSocket[] = [];
  class Opened extends WebSocket {
    constructor(address: string) {
      super(address);
      sockets.push(this);
    }
  }
  t.teardown(() => sockets.forEach((socket) => void socket.terminate()));
  // The subscription is there before the message.
  await fetch(`http://${base}/admin/v2/persistent/public/default/orders/subscription/billing`, { method: 'PUT' });
  const printed = await new Promise((resolve) => {
    new Function('WebSocket', 'console', fiveLines.replaceAll('127.0.0.1:8080', base))(Opened, { log: resolve });
  });
  t.equal(printed, 'hello');
});

t.test('docs/reference/websocket-api.md: the functions for binary frames → what one makes is stored, and the other reads what comes', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const path = 'persistent/public/default/orders';
  const consumer = new WebSocket(`ws://${base}/ws/v2/consumer/${path}/billing?binary=true`);
  t.teardown(() => consumer.terminate());
  const read = new Function('socket', `${messagesOf}; return messagesOf;`)(consumer);
  await once(consumer, 'open');
  const producer = new WebSocket(`ws://${base}/ws/v2/producer/${path}`);
  t.teardown(() => producer.terminate());
  await once(producer, 'open');
  const frame: Blob = new Function(`${binaryFrame}; return binaryFrame;`)()([
    { payload: new Uint8Array([1, 2]), key: 'k' },
    { payload: new Uint8Array([3]) },
  ]);
  const coming = once(consumer, 'message');
  producer.send(await frame.arrayBuffer());
  t.match(JSON.parse(String((await once(producer, 'message'))[0])), [{ result: 'ok' }, { result: 'ok' }]);
  const messages = read((await coming)[0]);
  t.match(messages[0], { key: 'k', payload: new Uint8Array([1, 2]) });
});
