import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import type * as Library from '@daybook/client';
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { openPage } from './chromium-page.ts';

t.test(
  'client in a web page → sends, receives, goes on after its connections broke or fell silent, and is told why it is refused',
  { skip: withoutChromium },
  async (t) => {
    const { base } = await frontEndUnderTest(t, { config: { ...withTokens, brokerDeduplicationEnabled: true } });
    const proxy = await TcpProxy.start(() => Number(base.split(':')[1]));
    const silent = await TcpProxy.start(() => Number(base.split(':')[1]));
    t.teardown(() => Promise.all([proxy.close(), silent.close()]));
    const { page, close } = await openPage('@daybook/client');
    t.teardown(close);

    await page.exposeFunction('cutAll', () => {
      proxy.set('reset');
      proxy.set('none');
    });
    await page.exposeFunction('swallow', (isSwallowing: boolean) => silent.set(isSwallowing ? 'both' : 'none'));
    // Runs in the page, as all below.
    const inSilence = async ({ url, token }: { url: string; token: string }) => {
      const { daybook, swallow } = globalThis as unknown as { daybook: typeof Library; swallow(isSwallowing: boolean): Promise<void> };
      const kinds: string[] = [];
      const onConnection = ({ kind }: Library.ConnectionEvent) => {
        kinds.push(kind);
        if (kind === 'lost') void swallow(false);
      };
      const client = new daybook.Client({ url, token, onConnection });
      const producer = client.producer('silent');
      await producer.send('x');
      await swallow(true);
      await producer.send('y');
      await client.close();
      return kinds;
    };
    const token = await tokenOf('root');
    const silence = page.evaluate(inSilence, { url: `http://127.0.0.1:${silent.port}`, token });
    const inPage = async ({ url, token }: { url: string; token: string }) => {
      const { daybook, cutAll } = globalThis as unknown as { daybook: typeof Library; cutAll(): Promise<void> };
      const client = new daybook.Client({ url, token });
      const producer = client.producer('t');
      const consumer = client.consumer('t', 's', { start: 'earliest' });
      const texts: string[] = [];
      const running = consumer.run(({ text }) => void texts.push(text));
      for (let round = 0; round < 5; round++) {
        const sending = Array.from({ length: 100 }, (_, i) => producer.send(String(round * 100 + i)));
        await cutAll();
        await Promise.all(sending);
      }
      await client.transaction((tx) => tx.send(producer, '500'));
      while (texts.length < 501) await new Promise((resolve) => setTimeout(resolve, 10));
      const clusters = await client.admin.get('clusters');
      await client.close();
      await running;
      const refusal = await new daybook.Client(url)
        .producer('t')
        .send('x')
        .catch((error: Library.ClientError) => ({ ...error, text: error.message }));
      return { texts, clusters, refusal };
    };
    const { texts, clusters, refusal } = await page.evaluate(inPage, { url: `http://127.0.0.1:${proxy.port}`, token });
    t.same(
      texts,
      Array.from({ length: 501 }, (_, i) => String(i)),
    );
    t.ok(Array.isArray(clusters));
    t.same(await silence, ['connected', 'lost', 'connected'], 'a network that swallows everything is noticed');
    t.match(refusal, { code: 'REFUSED', status: 401, text: /Authentication required/ });
  },
);
