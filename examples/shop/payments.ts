import type { Client } from '@daybook/client';
import type { Order, OrderEvent } from './orders.ts';

/** As payment services have it: a second charge under the same key is the first one again. */
export interface Bank {
  charge(customer: string, cents: number, idempotencyKey: string): Promise<boolean>;
}

/** Collects the money. When the bank cannot be reached the order comes again, later each time; after a day or so it is put aside for people to look at. */
export function startPayments(client: Client, bank: Bank): Promise<void> {
  const events = client.producer('order-events');
  const orders = client.consumer('orders', 'payments', {
    // Run as many of these services as you like: each customer's orders stay in order.
    type: 'Key_Shared',
    start: 'earliest',
    retryDelayMaxMs: 60 * 60 * 1000,
    deadLetters: { maxRetries: 40, topic: 'unpaid-orders' },
  });
  return orders.run(
    async (message) => {
      const order = message.json<Order>();
      const isPaid = await bank.charge(order.customer, order.cents, order.id);
      // If this process dies before the commit, the order is redelivered and the bank recognizes its id. The event is published once.
      await client.transaction(async (tx) => {
        await tx.send(events, { order, state: isPaid ? 'paid' : 'declined' } satisfies OrderEvent, { key: order.customer });
        tx.ack(message);
      });
    },
    { concurrency: 10 },
  );
}
