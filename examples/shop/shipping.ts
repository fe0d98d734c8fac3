import type { Client } from '@daybook/client';
import type { Order, OrderEvent } from './orders.ts';

/** Sends what is paid. */
export function startShipping(client: Client, send: (order: Order) => unknown): Promise<void> {
  const events = client.producer('order-events');
  // A real one asks its database whether this order is on its way already.
  const sent = new Set<string>();
  return client.consumer('order-events', 'shipping', { type: 'Key_Shared', start: 'earliest' }).run(async (message) => {
    const { order, state } = message.json<OrderEvent>();
    if (state !== 'paid') return;
    if (!sent.has(order.id)) await send(order);
    sent.add(order.id);
    await events.send({ order, state: 'shipped' } satisfies OrderEvent, { key: order.customer });
  });
}
