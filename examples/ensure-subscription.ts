import type { Client, ClientError } from '@daybook/client';

/** Call this before the first publish. The subscription then has its backlog from the first message on, whenever its consumer starts. */
export async function ensureSubscription(client: Client, topic: string, subscription: string): Promise<void> {
  try {
    await client.admin.put(`persistent/public/default/${topic}/subscription/${subscription}`, 'earliest');
  } catch (error) {
    const exists = (error as ClientError).status === 409;
    if (!exists) throw error;
  }
}
