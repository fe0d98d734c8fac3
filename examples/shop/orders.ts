// What the services of the shop tell each other.
import type { Client } from '@daybook/client';
import { ensureSubscription } from '../ensure-subscription.ts';

/** Runs before the first order, so that a service that starts late misses nothing. */
export async function createSubscriptions(client: Client): Promise<void> {
  await ensureSubscription(client, 'orders', 'payments');
  for (const service of ['shipping', 'web-shop']) await ensureSubscription(client, 'order-events', service);
}

/** On the topic `orders`: somebody wants something. */
export interface Order {
  readonly id: string;
  readonly customer: string;
  readonly item: string;
  readonly cents: number;
}

/** On the topic `order-events`: how far an order is. */
export interface OrderEvent {
  readonly order: Order;
  readonly state: 'paid' | 'declined' | 'shipped';
}

/** What came with a request; undefined when it is no order. */
export function readOrder(text: string, id: string): Order | undefined {
  try {
    const { customer, item, cents } = JSON.parse(text) as Partial<Order>;
    const isOrder = typeof customer === 'string' && typeof item === 'string' && Number.isInteger(cents);
    return isOrder ? { id, customer, item, cents: cents as number } : undefined;
  } catch {
    return undefined;
  }
}
