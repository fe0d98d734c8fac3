import { isCursorPart, nameOfPart, paths } from '@daybook/metadata';
import { decodeManagedCursorInfo, decodeManagedLedgerInfo } from '@daybook/proto';
import { stateKinds } from '../storage/state-kinds.ts';
import { brokersCursorNamed, declarations, stateOfCursorProperty, stateOfLogProperty } from '../storage/stored-state.ts';

/** The broker's own cursors and properties have such names, and those of simulated users do not. */
const ownName = /^(__|#|pulsar\.|daybook\.)/;

/** Describes the side logs, cursors, properties and records of these topics that `state-kinds.ts` does not declare. */
export function undeclaredState(metadata: ReadonlyMap<string, Buffer>): string[] {
  const topics = new Set<string>();
  const found: string[] = [];
  for (const [path, value] of metadata) {
    if (!path.startsWith(`${paths.managedLedgers}/`)) continue;
    const [tenant, namespace, domain, topic, child] = path.split('/').slice(2);
    if (topic === undefined) continue;
    if (domain !== 'persistent') {
      if (child === undefined && !declarations.some(({ sideLog }) => sideLog === domain)) found.push(`the side log ${path}`);
    } else if (child === undefined) {
      topics.add(`${tenant}/${namespace}/${nameOfPart(topic)?.replace(/-partition-\d+$/, '')}`);
      found.push(...inLog(path, value));
    } else if (isCursorPart(child)) found.push(...inCursor(path, nameOfPart(child) as string, value));
  }
  const roots = [paths.managedLedgers, ...declarations.flatMap(({ records = [] }) => records)];
  for (const path of metadata.keys())
    if (!roots.some((root) => path.startsWith(`${root}/`)) && topics.values().some((topic) => isKeyOf(topic, path))) found.push(`the record ${path}`);
  return found;
}

/** Names a topic's cursors, log properties and records that a backup is declared to copy as they are. */
export function copiedState(metadata: ReadonlyMap<string, Buffer>, topic: string): string[] {
  const roots = declarations.flatMap(({ backup, records = [] }) => (backup === 'copies' ? records : []));
  return [...metadata].flatMap(([path, value]) => {
    if (!isKeyOf(topic, path)) return [];
    if (!path.startsWith(`${paths.managedLedgers}/`)) return roots.some((root) => path.startsWith(`${root}/`)) ? path : [];
    const [domain, , child] = path.split('/').slice(4);
    if (domain !== 'persistent' || (child !== undefined && !isCursorPart(child))) return [];
    if (child !== undefined) return (brokersCursorNamed(nameOfPart(child) as string) ?? stateKinds.subscriptions).backup === 'copies' ? path : [];
    const { properties } = decodeManagedLedgerInfo(value);
    return properties.filter(({ key }) => stateOfLogProperty(key).backup === 'copies').map(({ key }) => `${key} of ${path}`);
  });
}

/** Whether a key of the metadata names the topic `TENANT/NAMESPACE/TOPIC` or one of its partitions, in any encoding. */
export function isKeyOf(topic: string, path: string): boolean {
  const [tenant, namespace, local] = topic.split('/').map((part) => RegExp.escape(part));
  const plain = path.replaceAll(/%(25)*2F/g, '/').replaceAll(/%(25)*3D/g, '=');
  return new RegExp(`/${tenant}/${namespace}/([\\w-]+/)?${local}(-partition-\\d+)?($|[/=])`).test(plain);
}

function inLog(path: string, value: Buffer): string[] {
  const names = decodeManagedLedgerInfo(value).properties.map(({ key }) => key);
  const unknown = names.filter((name) => ownName.test(name) && stateOfLogProperty(name) === stateKinds.userProperties);
  return unknown.map((name) => `the property ${name} of ${path}`);
}

/** A cursor whose state is in a ledger has no properties in its record. */
function inCursor(path: string, name: string, value: Buffer): string[] {
  const declaration = brokersCursorNamed(name);
  if (declaration?.isSnapshot) return [];
  const names = decodeManagedCursorInfo(value).properties.map((property) => property.name);
  if (declaration === undefined && ownName.test(name) && !name.startsWith('pulsar.repl.')) return [`the cursor ${path}`];
  return names.filter((property) => stateOfCursorProperty(property) === undefined).map((property) => `the property ${property} of ${path}`);
}
