import type { StateAnswers, StateDeclaration } from './state-answers.ts';
import { stateKinds } from './state-kinds.ts';

/* Finds the declaration of something stored, and the stored things of a declaration. */

type Kinds = typeof stateKinds;
export type StateKind = keyof Kinds;
type KindLike<Shape> = { [Kind in StateKind]: Kinds[Kind] extends Shape ? Kind : never }[StateKind];
/** The kinds with this answer. A `Record` over them makes the compiler ask for the code that a new kind needs. */
export type KindWhere<Operation extends keyof StateAnswers, Answer extends StateAnswers[Operation]> = KindLike<Record<Operation, Answer>>;
export type SnapshotKind = KindLike<{ readonly isSnapshot: true }>;
/** A name has one of these types only if it is declared. */
export type LogProperty = Kinds[KindLike<{ readonly logProperties: unknown }>]['logProperties'][number];
export type CursorProperty = Kinds[KindLike<{ readonly cursorProperties: unknown }>]['cursorProperties'][number];

interface CursorIdentity {
  readonly name: string;
  readonly properties: ReadonlyMap<string, bigint>;
}

export const declarations: readonly StateDeclaration[] = Object.values(stateKinds);

export function kindsWhere<Operation extends keyof StateAnswers, const Answer extends StateAnswers[Operation]>(
  operation: Operation,
  answer: Answer,
): KindWhere<Operation, Answer>[] {
  return (Object.keys(stateKinds) as StateKind[]).filter((kind) => stateKinds[kind][operation] === answer) as KindWhere<Operation, Answer>[];
}

function byName(namesOf: (declaration: StateDeclaration) => readonly string[] | string | undefined): ReadonlyMap<string, StateDeclaration> {
  return new Map(declarations.flatMap((declaration) => [namesOf(declaration) ?? []].flat().map((name) => [name, declaration] as const)));
}

const byCursor = byName(({ cursor }) => cursor);
const byCursorPrefix = [...byName(({ cursorPrefix }) => cursorPrefix)];
const byCursorProperty = byName(({ cursorProperties }) => cursorProperties);
const byLogProperty = byName(({ logProperties }) => logProperties);

export const compactionCursor: string = stateKinds.compactedView.cursor;
export const deadLetterCursor: string = stateKinds.deadLetters.cursor;
export const deduplicationCursor: string = stateKinds.sequenceIds.cursor;
export const waitingCursor: string = stateKinds.waiting.cursor;
export const withheldPrefix: string = stateKinds.withheld.cursorPrefix;
export const snapshotCursors: readonly string[] = declarations.flatMap(({ cursor, isSnapshot }) => (isSnapshot && cursor) || []);
/** Marks a replicator's cursor, because earlier releases allowed subscriptions with such names. It is 0 until an incarnation is drawn. */
export const incarnationKey: CursorProperty = 'daybook.incarnation';

/** Undefined for the name of a subscription or a replicator. */
export function brokersCursorNamed(name: string): StateDeclaration | undefined {
  return byCursor.get(name) ?? byCursorPrefix.find(([prefix]) => name.startsWith(prefix))?.[1];
}

export function isBrokersCursor(name: string): boolean {
  return brokersCursorNamed(name) !== undefined;
}

/** The backlog of such a cursor does not hold back a trim, because the topic's retention rule decides about those messages. */
export function isRetentionCursor(name: string): boolean {
  return brokersCursorNamed(name)?.fullDisk === 'ignores';
}

export function isReplicatorCursor({ properties }: Pick<CursorIdentity, 'properties'>): boolean {
  return properties.has(incarnationKey);
}

export function stateOfCursor(cursor: CursorIdentity): StateDeclaration {
  return brokersCursorNamed(cursor.name) ?? (isReplicatorCursor(cursor) ? stateKinds.replicators : stateKinds.subscriptions);
}

export function isSubscriptionCursor(cursor: CursorIdentity): boolean {
  return stateOfCursor(cursor) === stateKinds.subscriptions;
}

/** Not for the properties of a snapshot, which have any names. */
export function stateOfCursorProperty(name: string): StateDeclaration | undefined {
  const [head = ''] = name.split(':', 1);
  return byCursorProperty.get(head) ?? byCursorProperty.get(head.slice(0, head.lastIndexOf('.')));
}

export function stateOfLogProperty(name: string): StateDeclaration {
  return byLogProperty.get(name) ?? stateKinds.userProperties;
}

export function cursorPropertiesWhere<Operation extends keyof StateAnswers>(
  properties: CursorIdentity['properties'],
  operation: Operation,
  answer: StateAnswers[Operation],
): Map<string, bigint> {
  return new Map([...properties].filter(([name]) => stateOfCursorProperty(name)?.[operation] === answer));
}

export function logPropertiesWhere<Operation extends keyof StateAnswers>(
  properties: ReadonlyMap<string, string>,
  operation: Operation,
  answer: StateAnswers[Operation],
): Map<string, string> {
  return new Map([...properties].filter(([name]) => stateOfLogProperty(name)[operation] === answer));
}

const topicsLog = /^([^/]+\/[^/]+)\/persistent\/(.*)$/s;
const compactedLog = /^([^/]+\/[^/]+)\/compacted\/(.*)=[01]$/s;

/** The logs that a topic's log may have beside it, for all kinds or for these. A log that is not a topic's has none. */
export function sideLogNames(log: string, kinds: readonly StateDeclaration[] = declarations): string[] {
  const [, namespace, topic] = topicsLog.exec(log) ?? [];
  if (topic === undefined) return [];
  return kinds.flatMap(({ sideLog, sideLogSlots = [''] }) => (sideLog ? sideLogSlots.map((slot) => `${namespace}/${sideLog}/${topic}${slot}`) : []));
}

/** Undefined if `log` is not a topic's. */
export function sideLogName(log: string, kind: KindLike<{ readonly sideLog: string }>): string | undefined {
  return sideLogNames(log, [stateKinds[kind]])[0];
}

export function compactedLogNames(log: string): readonly string[] {
  return sideLogNames(log, [stateKinds.compactedView]);
}

/** The topic's log beside which this one is; undefined for any other. */
export function logOfCompacted(log: string): string | undefined {
  return compactedLog.test(log) ? log.replace(compactedLog, '$1/persistent/$2') : undefined;
}
