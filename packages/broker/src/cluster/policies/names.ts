import { isAddressableFreeName, isAddressableName, isValidFreeName, isValidName, nameBytesMax, type TopicName } from '@daybook/proto';
import { directoryErrors } from './errors.ts';

/** `DIRECTORY_INVALID`, which begins with Pulsar's words. */
export function checkEntityName(kind: 'Cluster' | 'Tenant' | 'Namespace', name: string): void {
  if (!isAddressableName(name)) throw directoryErrors.INVALID(`${kind} name is not valid: it may contain only letters, digits and _ - = : .`);
}

/** Length limits apply only at creation, so that everything stored stays reachable. */
export function checkNewEntityName(kind: 'Cluster' | 'Tenant' | 'Namespace', name: string): void {
  checkEntityName(kind, name);
  if (!isValidName(name)) throw directoryErrors.INVALID(`${kind} name is not valid: it is longer than ${nameBytesMax} bytes`);
}

export function checkSubscriptionName(name: string): void {
  if (!isAddressableFreeName(name)) checkNewSubscriptionName(name);
}

export function checkNewSubscriptionName(name: string): void {
  if (isValidFreeName(name)) return;
  throw directoryErrors.INVALID(`Subscription name is not valid: it is blank, longer than ${nameBytesMax} bytes, or not valid Unicode`);
}

/** `tenant/namespace` → its parts. */
export function splitNamespaceName(namespaceName: string): { tenant: string; namespace: string } {
  const [tenant = '', namespace = '', ...more] = namespaceName.split('/');
  checkEntityName('Tenant', tenant);
  checkEntityName('Namespace', namespace);
  if (more.length > 0) throw directoryErrors.INVALID('Namespace name is not valid');
  return { tenant, namespace };
}

const systemTopics = new Set([
  '__change_events',
  '__transaction_buffer_snapshot',
  '__transaction_buffer_snapshot_segments',
  '__transaction_buffer_snapshot_indexes',
]);

/** Names that Pulsar keeps for itself in every namespace: clients cannot make or publish to them. */
export function isSystemTopic(name: TopicName): boolean {
  return systemTopics.has(name.local) || name.local.endsWith('__transaction_pending_ack');
}
