import { program, step } from './fixed.js';
import type { KnownFailure } from './known-failure.js';

/* A detail ends with the subscription's circumstances. */

export const consumingFailures: readonly KnownFailure[] = [
  {
    title: 'After a worker has died, a pending delayed message stalls an Exclusive or Failover subscription with dead letters',
    check: 'consumer-loss',
    alsoFails: ['consumer-backlog', 'job-waits'],
    detail: /\((Exclusive|Failover) .*dead letters.*a delayed message.*(a dead or blocked worker|a fault)/,
    program: program(
      'plain',
      [
        step('send-jobs', { variant: 'now', keys: ['ann', 'bob'] }, 0),
        step('send', { device: 'acmeServer2', keys: ['ann'], color: 'red' }, 5),
        step('send-jobs', { variant: 'delayed', keys: ['ann', 'bob', 'bob', 'bob', 'ann', 'bob', 'ann', 'cy'], deliverAfterMs: 3600000 }, 2),
        step('send', { device: 'acmeServer1', keys: ['ann', 'ann'], color: 'blue' }, 1510),
        step(
          'consume',
          {
            worker: 'tab6',
            service: {
              subscription: 'billing5',
              settings: { type: 'Failover', start: 'earliest', deadLetters: { maxRetries: 2 }, retryDelayMs: 100 },
              style: 'abort',
              habits: ['quick', 'long', 'quick', 'long', 'keeps-dying', 'long'],
            },
            prefetchCount: 0,
          },
          3010,
        ),
      ],
      { seed: 25 },
    ),
  },
  {
    title: 'A job that kills its worker takes a job of another partition to the dead letters',
    check: 'letter-undeserved',
    detail: /after 0 failures .*connection was cut/,
    program: program(
      'partitioned',
      [
        step('send', { device: 'acmeServer2', keys: ['bob', 'bob'], color: 'red' }, 1),
        step(
          'consume',
          {
            worker: 'worker2',
            service: {
              subscription: 'billing1',
              settings: { type: 'Exclusive', deadLetters: { maxRetries: 1 }, retryDelayMaxMs: 7000, filter: "properties.color = 'red'" },
              style: 'run',
              habits: ['quick', 'keeps-dying', 'keeps-dying', 'long'],
            },
            concurrency: 10,
            prefetchCount: 5,
          },
          0,
        ),
        step('send', { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' }, 3005),
      ],
      { seed: 175, latencyMaxMs: 5 },
    ),
  },
  {
    title: 'Crashes that other jobs have caused use up the retries of a job',
    check: 'letter-undeserved',
    detail: /after ([1-9] failures |0 failures .*: unknown: ).*a dead or blocked worker/,
    program: program(
      'plain',
      [
        step(
          'consume',
          {
            worker: 'worker8',
            service: {
              subscription: 'billing5',
              settings: { type: 'Failover', start: 'earliest', deadLetters: { maxRetries: 1 }, retryDelayMs: 7000, retryDelayMaxMs: 7000 },
              style: 'for-await',
              habits: ['dies', 'quick', 'keeps-dying', 'dies', 'quick', 'keeps-dying'],
            },
          },
          2041,
        ),
        step('send', { device: 'acmeServer2', keys: ['bob', 'cy', 'bob', 'bob', 'bob', 'cy'], color: 'blue' }, 150),
      ],
      { seed: 105, latencyMaxMs: 40 },
    ),
  },
  {
    title: 'A lost connection or the crash of a broker uses up a retry of a job',
    check: 'letter-undeserved',
    detail: /after [1-9] failures .*a fault/,
    program: program(
      'partitioned',
      [
        step('send', { device: 'acmeServer1', keys: ['cy'], color: 'blue' }, 0),
        step('send', { device: 'acmeServer1', keys: ['ann', 'ann'], color: 'blue' }, 0),
        step(
          'consume',
          {
            worker: 'worker2',
            service: {
              subscription: 'billing1',
              settings: { type: 'Exclusive', start: 'earliest', ackTimeoutMs: 30000, deadLetters: { maxRetries: 1 } },
              style: 'run',
              habits: ['quick', 'throws-late', 'quick', 'quick', 'quick', 'quick'],
            },
          },
          0,
        ),
        step('kill-broker-at-write', { writesCount: 3 }, 3012),
      ],
      { seed: 366, latencyMaxMs: 5 },
    ),
  },
  {
    title: 'consumer.receive() without a timeoutMs returns undefined after 30 s',
    check: 'consumer-receive-waits',
    program: program('plain', [step('consumer-rules', { tenant: 'beta', variant: 'a receive waits' }, 21)], { seed: 8, latencyMaxMs: 40 }),
  },
  {
    title: 'A retry holds back all keys when a thousand messages of its key wait',
    check: 'retry-holds-others',
    program: program('plain', [step('big-backlog', { variant: 'a retry on Exclusive' }, 101)], { seed: 12, latencyMaxMs: 5 }),
  },
  {
    title: 'More than 10,000 delayed messages stop an Exclusive or Failover consumer',
    check: 'delay-holds-others',
    detail: /^Failover with 11100/,
    program: program('plain', [step('big-backlog', { variant: 'very many delays on Failover' }, 3370)], { seed: 28 }),
  },
  {
    title: 'A job that was granted more time goes to a second worker when its topic moves or its broker restarts',
    check: 'job-extended',
    detail: /a timeout.*a fault/,
    program: program(
      'plain',
      [
        step(
          'work-queue',
          {
            worker: 'worker9',
            service: {
              subscription: 'billing5',
              settings: { type: 'Shared', start: 'latest', ackTimeoutMs: 1000, deadLetters: { maxRetries: 2 }, retryDelayMaxMs: 7000 },
              style: 'receive',
              habits: ['extends', 'extends'],
            },
            prefetchCount: 0,
          },
          3733,
        ),
        step('send', { device: 'acmeServer2', keys: ['bob', 'cy', 'bob', 'ann', 'bob', 'ann'], color: 'blue' }, 0),
        step('trim', { variant: '', durationMs: 3000 }, 54),
        step(
          'work-queue',
          {
            worker: 'tab10',
            service: {
              subscription: 'billing5',
              settings: { type: 'Shared', start: 'latest', ackTimeoutMs: 1000, deadLetters: { maxRetries: 2 }, retryDelayMaxMs: 7000 },
              style: 'receive',
              habits: ['extends', 'extends'],
            },
            prefetchCount: 0,
          },
          125,
        ),
      ],
      { seed: 318, latencyMaxMs: 5 },
    ),
  },
  {
    title: 'A job goes to a second worker within its ackTimeoutMs when its topic moves or its broker restarts',
    check: 'job-twice-at-once',
    detail: /^\w+ got \w+ while (?!it ).*a timeout.*a fault/,
    program: program(
      'plain',
      [
        step('send-jobs', { variant: 'delayed', keys: ['bob', 'ann'], deliverAfterMs: 3600000 }, 50),
        step(
          'work-queue',
          {
            worker: 'worker5',
            service: {
              subscription: 'billing1',
              settings: { type: 'Shared', ackTimeoutMs: 2000, retryDelayMs: 7000 },
              style: 'run',
              habits: ['quick', 'extends-late', 'extends-late', 'quick', 'quick', 'quick'],
            },
            concurrency: 2,
            prefetchCount: 0,
            isMultiplexed: false,
          },
          1101,
        ),
        step('send', { device: 'acmeServer1', keys: ['cy'], color: 'blue' }, 20),
        step('kill-broker-at-write', { writesCount: 1 }, 50),
        step('send-jobs', { variant: 'delayed', keys: ['cy', 'bob', 'ann', 'ann'], deliverAfterMs: 200 }, 100),
        step('send-jobs', { variant: 'now', keys: ['bob'] }, 5),
        step(
          'work-queue',
          {
            tenant: 'beta',
            worker: 'worker7',
            service: {
              subscription: 'billing6',
              settings: { type: 'Shared', start: 'earliest', ackTimeoutMs: 2000, retryDelayMaxMs: 7000 },
              style: 'receive',
              habits: ['dies'],
            },
            prefetchCount: 0,
          },
          400,
        ),
        step(
          'work-queue',
          {
            worker: 'worker8',
            service: {
              subscription: 'billing1',
              settings: { type: 'Shared', ackTimeoutMs: 2000, retryDelayMs: 7000 },
              style: 'run',
              habits: ['quick', 'extends-late', 'extends-late', 'quick', 'quick', 'quick'],
            },
            concurrency: 10,
            prefetchCount: 0,
          },
          300,
        ),
      ],
      { seed: 112, latencyMaxMs: 40 },
    ),
  },
  {
    title: 'A move of the topic forgets the failures of a message, and its retry delay',
    check: 'redelivery-count',
    alsoFails: ['retry-early', 'retry-too-often'],
    detail: /a fault/,
    program: program(
      'plain',
      [
        step(
          'consume',
          {
            worker: 'worker2',
            service: {
              subscription: 'billing1',
              settings: { type: 'Shared', start: 'earliest', retryDelayMs: 7000 },
              style: 'run',
              habits: ['final', 'final', 'final', 'extends-late', 'final'],
            },
          },
          0,
        ),
        step('send', { device: 'acmeServer1', keys: ['bob'], color: 'blue' }, 0),
        step('kill-broker', { number: 1, durationMs: 500 }, 1450),
      ],
      { seed: 224, latencyMaxMs: 5 },
    ),
  },
  {
    title: 'A Failover consumer that joins takes over messages that the active one still holds',
    check: 'consumer-key-at-once',
    alsoFails: [
      'consumer-repeat',
      'consumer-key-order',
      'job-twice-at-once',
      'job-extended',
      'job-extend-refusal',
      'retry-early',
      'retry-too-often',
      'redelivery-count',
    ],
    detail: /Failover on a (partitioned|scalable) topic.*several consumers/,
    program: program(
      'scalable',
      [
        step('send', { device: 'acmeServer1', keys: ['bob', 'bob'], color: 'red' }, 656),
        step(
          'consume',
          {
            worker: 'worker6',
            service: {
              subscription: 'billing3',
              settings: { type: 'Failover', start: 'earliest', deadLetters: { maxRetries: 1 }, retryDelayMs: 7000 },
              style: 'run',
              habits: ['quick', 'long', 'long', 'dies'],
            },
            prefetchCount: 2,
          },
          3001,
        ),
        step(
          'consume',
          {
            worker: 'worker10',
            service: {
              subscription: 'billing3',
              settings: { type: 'Failover', start: 'earliest', deadLetters: { maxRetries: 1 }, retryDelayMs: 7000 },
              style: 'run',
              habits: ['quick', 'long', 'long', 'dies'],
            },
          },
          187,
        ),
      ],
      { seed: 46 },
    ),
  },
  {
    title: 'A message that fails after its timeout lets later ones of its key pass',
    check: 'consumer-key-order',
    detail: /again \(.*a timeout, a busy/,
    program: program(
      'plain',
      [
        step('send', { device: 'acmeServer1', keys: ['bob'], color: 'blue' }, 109),
        step('send', { device: 'acmeServer1', keys: ['bob', 'cy'], color: 'red' }, 5),
        step(
          'consume',
          {
            worker: 'tab7',
            service: {
              subscription: 'billing6',
              settings: { type: 'Exclusive', ackTimeoutMs: 2000, deadLetters: { maxRetries: 3 } },
              style: 'run',
              habits: ['extends-late', 'quick', 'quick', 'final', 'extends-late', 'extends-late'],
            },
            concurrency: 2,
          },
          0,
        ),
      ],
      { seed: 330, brokersCount: 3 },
    ),
  },
  {
    title: 'The timeout runs while a message waits in a busy or paused consumer, so it is handled twice or becomes a dead letter unseen',
    check: 'consumer-repeat',
    alsoFails: [
      'job-twice-at-once',
      'job-extended',
      'job-extend-refusal',
      'letter-undeserved',
      'letter-content',
      'redelivery-count',
      'consumer-key-order',
      'consumer-key-at-once',
      'retry-early',
      'retry-too-often',
    ],
    detail: /a timeout, a busy or paused consumer/,
    program: program(
      'plain',
      [
        step('send', { device: 'acmeServer2', keys: ['cy'], color: 'blue' }, 3006),
        step('send', { device: 'acmeServer1', keys: ['bob', 'ann', 'bob', 'bob', 'cy', 'bob'], color: 'blue' }, 1),
        step(
          'consume',
          {
            worker: 'worker4',
            service: {
              subscription: 'billing3',
              settings: { type: 'Failover', start: 'earliest', ackTimeoutMs: 1000, deadLetters: { maxRetries: 2 }, retryDelayMs: 0 },
              style: 'run',
              habits: ['quick', 'quick', 'quick', 'quick', 'extends'],
            },
          },
          100,
        ),
      ],
      { seed: 95, latencyMaxMs: 40 },
    ),
  },
  {
    title: 'A second consumer gets an Exclusive subscription while the first one seeks',
    check: 'consumer-exclusive',
    alsoFails: ['consumer-seek-fails'],
    detail: /(connected beside|already connected).*seek/,
    kinds: [['seek']],
    program: program(
      'plain',
      [
        step(
          'consume',
          {
            worker: 'worker2',
            service: {
              subscription: 'billing1',
              settings: { type: 'Exclusive', start: 'earliest', deadLetters: { maxRetries: 1 }, retryDelayMaxMs: 7000 },
              style: 'run',
              habits: [],
            },
          },
          2,
        ),
        step('send', { device: 'acmeServer2', keys: ['ann', 'cy', 'cy', 'bob', 'bob', 'ann'], color: 'red' }, 1000),
        step('seek', { worker: 'worker2', variant: 'message', number: 31 }, 300),
        step(
          'consume',
          {
            worker: 'worker3',
            service: {
              subscription: 'billing1',
              settings: { type: 'Exclusive', start: 'earliest', deadLetters: { maxRetries: 1 }, retryDelayMaxMs: 7000 },
              style: 'run',
              habits: [],
            },
            concurrency: 4,
          },
          20,
        ),
      ],
      { seed: 123, latencyMaxMs: 40 },
    ),
  },
  {
    title: 'A job waits for a busy worker of several topics or partitions, although another is idle and nobody prefetches',
    check: 'job-waits',
    detail: /\((Shared .*several topics|Key_Shared on a (partitioned|scalable) topic), several consumers/,
    program: program(
      'partitioned',
      [
        step('send', { device: 'acmeServer1', keys: ['ann'], color: 'blue' }, 13470),
        step('send-jobs', { variant: 'second-topic', keys: ['bob', 'bob'] }, 300),
        step(
          'work-queue',
          {
            worker: 'worker19',
            service: {
              subscription: 'billing18',
              settings: { type: 'Shared', start: 'earliest', ackTimeoutMs: 5000, retryDelayMs: 100 },
              topics: 'pattern',
              style: 'run',
              habits: ['extends-long', 'reads', 'reads', 'quick', 'extends-long'],
            },
            prefetchCount: 0,
          },
          1028,
        ),
        step(
          'work-queue',
          {
            worker: 'worker20',
            service: {
              subscription: 'billing18',
              settings: { type: 'Shared', start: 'earliest', ackTimeoutMs: 5000, retryDelayMs: 100 },
              topics: 'pattern',
              style: 'run',
              habits: ['extends-long', 'reads', 'reads', 'quick', 'extends-long'],
            },
            concurrency: 10,
            prefetchCount: 0,
          },
          0,
        ),
      ],
      { seed: 80274, brokersCount: 3, latencyMaxMs: 5 },
    ),
  },
];
