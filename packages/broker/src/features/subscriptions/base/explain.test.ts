import { entryId, ledgerId } from '@daybook/proto';
import t from 'tap';
import { reasonOf, reasonsOf } from '../reasons.ts';
import { explain, type SubscriptionCounters } from './explain.ts';

const consumer = { name: 'c', permitsAvailable: 10, isWritable: true, heldCount: 0, unackedMax: 100 };
const moving: SubscriptionCounters = {
  backlogCount: 10,
  earlierCount: 0,
  heldCount: 0,
  readyCount: 0,
  waitingCount: 0,
  nextDueInMs: undefined,
  unackedMax: 1000,
  consumers: [consumer],
  handingOver: undefined,
  keyWaits: [],
  delayedCount: 0,
  delayedUntilMs: undefined,
  deadLetters: { count: 0, failure: undefined },
  readFailure: undefined,
  isWaitingForMemory: false,
  rate: undefined,
};

const cases: [string, Partial<SubscriptionCounters>, unknown[]][] = [
  ['room and a backlog → nothing', {}, []],
  ['nobody connected', { consumers: [] }, [{ kind: 'no-consumers' }]],
  ['everything delivered', { heldCount: 10 }, [{ kind: 'all-delivered', heldCount: 10 }]],
  ['a batch delivered', { backlogCount: 1, heldCount: 1, consumers: [{ ...consumer, heldCount: 20 }] }, [{ kind: 'all-delivered', heldCount: 20 }]],
  ['empty', { backlogCount: 0, consumers: [] }, [{ kind: 'nothing-to-deliver' }]],
  ['started at the end', { backlogCount: 0, earlierCount: 5 }, [{ kind: 'began-at-end', earlierCount: 5 }]],
  ['no permits', { consumers: [{ ...consumer, permitsAvailable: 0 }] }, [{ kind: 'no-permits', consumer: 'c' }]],
  ['no permits, but another has room', { consumers: [{ ...consumer, permitsAvailable: 0 }, consumer] }, []],
  ['not reading', { consumers: [{ ...consumer, isWritable: false }] }, [{ kind: 'not-reading', consumer: 'c' }]],
  [
    'consumer at its limit',
    { heldCount: 5, consumers: [{ ...consumer, heldCount: 100 }] },
    [{ kind: 'consumer-unacked-limit', consumer: 'c', heldCount: 100, unackedMax: 100 }],
  ],
  [
    'subscription at its limit',
    { backlogCount: 2000, heldCount: 990, waitingCount: 10, nextDueInMs: 70 },
    [
      { kind: 'waiting-for-redelivery', count: 10, nextDueInMs: 70 },
      { kind: 'subscription-unacked-limit', unackedCount: 1000, unackedMax: 1000 },
    ],
  ],
  [
    'the rest waits for its time',
    { heldCount: 7, waitingCount: 3, nextDueInMs: 40 },
    [{ kind: 'waiting-for-redelivery', count: 3, nextDueInMs: 40 }],
  ],
  ['another one is active now', { heldCount: 4, handingOver: 'a' }, [{ kind: 'handing-over', consumer: 'a', heldCount: 4 }]],
  [
    'keys of a slow consumer, while others go on',
    { readyCount: 3, keyWaits: [{ consumer: 'slow', messagesCount: 3, sinceMs: 5 }] },
    [{ kind: 'key-waits', consumer: 'slow', messagesCount: 3, sinceMs: 5 }],
  ],
  ['everything is delayed', { delayedCount: 10, delayedUntilMs: 77 }, [{ kind: 'delayed', count: 10, untilMs: 77 }]],
  [
    'dead letters that nobody takes',
    { heldCount: 8, deadLetters: { count: 2, failure: new Error('no bookies') } },
    [
      { kind: 'dead-letters', count: 2, detail: 'no bookies' },
      { kind: 'all-delivered', heldCount: 8 },
    ],
  ],
  ['rate', { rate: { level: 'Topic', waitMs: 20 } }, [{ kind: 'rate-limit', level: 'Topic', waitMs: 20 }]],
  ['memory', { isWaitingForMemory: true }, [{ kind: 'memory' }]],
  [
    'storage',
    { readFailure: { position: { ledgerId: ledgerId(7), entryId: entryId(5) }, error: new Error('2 of 3 bookies are away') } },
    [{ kind: 'storage', position: '7:5', detail: '2 of 3 bookies are away' }],
  ],
];

for (const [name, change, expected] of cases) {
  t.test(`explain: ${name}`, async (t) => {
    const obstacles = explain({ ...moving, ...change });
    t.same(obstacles, expected);
    const isBlocked = obstacles.some(({ kind }) => !['all-delivered', 'nothing-to-deliver', 'began-at-end'].includes(kind));
    t.equal(reasonOf(obstacles) !== undefined, isBlocked, 'in words, unless nothing waits');
    for (const [index, { code, text, wayOut, ...numbers }] of reasonsOf(obstacles).entries()) {
      t.match(obstacles[index] ?? { kind: 'moving' }, { kind: code, ...numbers });
      t.match(text, /^[a-z0-9]/);
      for (const value of Object.values(numbers))
        if (typeof value === 'string' && code !== 'rate-limit') t.ok(text.includes(value), `${text}: ${value}`);
      t.ok(wayOut === undefined || wayOut.length > 10);
    }
  });
}
