import { randomUUID } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Client } from '@daybook/client';
import { type OrderEvent, readOrder } from './orders.ts';

/** Takes orders (`POST /orders`), and says how far each is (`GET /orders/ID`). It waits for nobody but the broker. */
export function startWebShop(client: Client): Server {
  const orders = client.producer('orders');
  // A real shop has these in its database.
  const states = new Map<string, string>();

  void client.consumer('order-events', 'web-shop', { start: 'earliest' }).run((message) => {
    const { order, state } = message.json<OrderEvent>();
    // What comes twice, or late, takes nothing back.
    if (states.get(order.id) !== 'shipped') states.set(order.id, state);
  });

  return createServer(async (request, response) => {
    const answer = (status: number, body: object) => response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const id = /^\/orders\/([\w-]+)$/.exec(request.url ?? '')?.[1];
    if (request.method === 'POST' && request.url === '/orders') {
      const order = readOrder(await text(request).catch(() => ''), randomUUID());
      if (order === undefined) return answer(400, { reason: 'expected { "customer": "...", "item": "...", "cents": 1 }' });
      try {
        // The key keeps the orders of one customer in order.
        await orders.send(order, { key: order.customer });
      } catch (error) {
        return answer(503, { reason: `try again: ${(error as Error).message}` });
      }
      states.set(order.id, states.get(order.id) ?? 'ordered');
      return answer(202, { id: order.id });
    }
    const state = id === undefined ? undefined : states.get(id);
    return state === undefined ? answer(404, { reason: 'there is no such order' }) : answer(200, { id, state });
  });
}
