import type { Client, ClientError } from '@daybook/client';

/** Call this before the first publish. Without retention, a topic keeps messages only for the subscriptions that exist. */
export async function ensureSubscription(client: Client, topic: string, subscription: string): Promise<void> {
  try {
    await client.admin.put(`persistent/public/default/${topic}/subscription/${subscription}`, 'earliest');
  } catch (error) {
    const exists = (error as ClientError).status === 409;
    if (!exists) throw error;
  }
}
