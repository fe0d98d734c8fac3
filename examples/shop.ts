/**
 * A web shop in three services: one takes orders, one collects the money, one sends the parcels. Each may be down for a while, and no order is lost.
 *
 *     npm run example shop                        (then order something: it says how)
 *     DAYBOOK_URL=http://127.0.0.1:8080 npm run example shop
 */
import { Client } from '@daybook/client';
import { createSubscriptions } from './shop/orders.ts';
import { startPayments } from './shop/payments.ts';
import { startShipping } from './shop/shipping.ts';
import { startWebShop } from './shop/web-shop.ts';
import { brokerUrl, closeAtEnd, listen } from './surroundings.ts';

// In production each service is a process of its own, with a client of its own.
const client = new Client(await brokerUrl());
closeAtEnd(client);
await createSubscriptions(client);

const bank = {
  charge: async (customer: string, cents: number) => {
    console.log(`payments: ${customer} pays ${cents / 100}`);
    return cents < 100_000;
  },
};
void startPayments(client, bank);
void startShipping(client, ({ item, customer }) => console.log(`shipping: a ${item} goes to ${customer}`));
const url = await listen(startWebShop(client));
console.log(
  `The shop is open. Place an order, then check its status by id:\n  curl ${url}/orders -d '{ "customer": "Ada", "item": ` +
    `"teapot", "cents": 1999 }'\n  curl ${url}/orders/ID`,
);
