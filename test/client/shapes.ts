import type { AdminClient } from '@daybook/client';
import { namespace, topics } from './two-brokers.ts';

export const shapes = ['plain', 'partitioned', 'scalable'] as const;
type Shape = (typeof shapes)[number];

export function createTopic(admin: AdminClient, name: string, shape: Shape): Promise<unknown> {
  if (shape === 'partitioned') return admin.put(`${topics}/${name}/partitions`, 3);
  return admin.put(shape === 'plain' ? `${topics}/${name}` : `scalable/public/default/${name}`);
}

export function terminate(admin: AdminClient, name: string, shape: Shape): Promise<unknown> {
  return admin.post(`${topics}/${name}/terminate${shape === 'plain' ? '' : '/partitions'}`);
}

export function keepEverything(admin: AdminClient): Promise<unknown> {
  return admin.post(`${namespace}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
}
