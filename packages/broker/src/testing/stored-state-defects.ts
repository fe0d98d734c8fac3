import type { Features } from '@daybook/metadata/internal';
import { ClusterBackups } from '../admin/backup/cluster-backups.ts';
import { ClusterFeatures } from '../cluster/ownership/cluster-features.ts';
import type { TopicEnd } from '../common/contract/backups.ts';
import { ChangeSeries } from '../storage/cursors/cursor-changes.ts';
import { PagedState } from '../storage/cursors/cursor-pages.ts';
import { CursorRecords } from '../storage/cursors/cursor-records.ts';
import { managedLedgerErrors } from '../storage/errors.ts';
import { OpenManagedLedger } from '../storage/managed-ledger.ts';
import { MemoryObjectStore } from '../storage/offload/objects/testing/memory-store.ts';
import type { StateAnswers } from '../storage/state-answers.ts';
import { stateKinds } from '../storage/state-kinds.ts';
import type { StateKind } from '../storage/stored-state.ts';
import { PersistentTopic } from '../topics/topic/persistent-topic.ts';
import { always, type BrokerDefect, instead, together } from './defects.ts';

const keysCursor = stateKinds.idempotencyKeys.cursor;

/** Some members of an object have other values. */
function changed(name: string, target: object, values: object): BrokerDefect {
  return {
    name,
    plant() {
      const original = Object.fromEntries(Object.keys(values).map((key) => [key, Reflect.get(target, key)]));
      Object.assign(target, values);
      return () => void Object.assign(target, original);
    },
  };
}

/** The table has other answers. That reaches only the operations that look them up each time. */
function answering(name: string, kind: StateKind, answers: Partial<StateAnswers>): BrokerDefect {
  return changed(name, stateKinds[kind], answers);
}

/** Brokers behave as they do beside a member of the previous release. */
function lacking(name: string, lacked: Parameters<Features['supports']>[0]): BrokerDefect {
  return changed(name, ClusterFeatures.prototype, { supports: (feature: string): boolean => feature !== lacked });
}

/** A backup learns less of each topic's end. */
function endingWith(name: string, members: Partial<TopicEnd>): BrokerDefect {
  return instead(
    name,
    ClusterBackups,
    'end',
    (original) =>
      async function (this: ClusterBackups, ...request) {
        return { ...(await original.apply(this, request)), ...members };
      },
  );
}

/** A topic decides about its deletion as if it lacked the cursor. */
function overlooking(name: string, cursor: string): BrokerDefect {
  const { prototype } = PersistentTopic;
  return {
    name,
    plant() {
      const original = Object.getOwnPropertyDescriptor(prototype, 'deletionRules') as PropertyDescriptor;
      function get(this: PersistentTopic): unknown {
        const { cursors } = this.log;
        const has = cursors.has.bind(cursors);
        Object.assign(cursors, { has: (one: string): boolean => one !== cursor && has(one) });
        const rules = original.get?.call(this);
        Reflect.deleteProperty(cursors, 'has');
        return rules;
      }
      Object.defineProperty(prototype, 'deletionRules', { ...original, get });
      return () => void Object.defineProperty(prototype, 'deletionRules', original);
    },
  };
}

/** Faults of release 0.7.0 in backups, erasures, reconciliations and on full disks, which are put back. */
export const storedStateDefects: readonly BrokerDefect[] = [
  overlooking('an inactive topic is deleted with its idempotency keys', keysCursor),
  answering('a restore forgets the idempotency keys', 'idempotencyKeys', { restore: 'replaces' }),
  instead(
    'the snapshot of the idempotency keys keeps a disk full',
    OpenManagedLedger,
    'trim',
    (original) =>
      function (this: OpenManagedLedger, options) {
        const cursor = this.cursors.get(keysCursor);
        // As if its snapshot needed a ledger.
        const checkpoint = (): Promise<void> => Promise.reject(managedLedgerErrors.CURSOR_TIMED_OUT('', ''));
        if (cursor !== undefined) Object.assign(cursor, { snapshots: undefined, checkpoint });
        return original.call(this, options);
      },
  ),
  together(
    "a job's key and failure reason are written to the metadata",
    always('', CursorRecords, 'hasTexts', false),
    instead(
      '',
      CursorRecords,
      'listOf',
      (original) =>
        function (this: CursorRecords, keys) {
          return original.call(this, keys, { omitsTexts: false });
        },
    ),
  ),
  instead('a cursor with many holes needs a ledger', PagedState, 'write', () => () => Promise.reject(managedLedgerErrors.CURSOR_TIMED_OUT('', ''))),
  always('each write of a cursor has its whole state', ChangeSeries, 'isOpen', false),
  endingWith('a restored topic refuses the positions of its source', { sources: [] }),
  endingWith('a backup takes whatever has been committed on each topic', { committed: [] }),
  lacking('a segment is pruned before its restore', 'restoreMarks'),
  lacking('a reconciliation returns the rights that were taken away', 'rightsCopies'),
  instead('a reconciliation does not find offloaded ledgers', MemoryObjectStore, 'list', () => async function* () {}),
  answering('a reconciliation forgets the idempotency keys', 'idempotencyKeys', { reconciliation: 'reverts' }),
  changed('a feature has a cursor that is not declared', stateKinds.idempotencyKeys, { cursor: '__undeclared' }),
];
