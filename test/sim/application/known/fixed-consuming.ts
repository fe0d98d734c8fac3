import type { Program } from '../program.ts';
import { program, step } from './fixed.ts';

/** Programs that showed a fault of retries, timeouts or handovers. */
export const fixedConsumerFaults: Readonly<Record<string, Program>> = {
  'after a worker has died, a pending delayed message stalls an Exclusive or Failover subscription with dead letters': program(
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
  'a job that kills its worker takes a job of another partition to the dead letters': program(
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
  'crashes that other jobs have caused use up the retries of a job': program(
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
  'a lost connection or the crash of a broker uses up a retry of a job': program(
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
  'consumer.receive() without a timeoutMs returns undefined after 30 s': program(
    'plain',
    [step('consumer-rules', { tenant: 'beta', variant: 'a receive waits' }, 21)],
    { seed: 8, latencyMaxMs: 40 },
  ),
  'a retry holds back all keys when a thousand messages of its key wait': program(
    'plain',
    [step('big-backlog', { variant: 'a retry on Exclusive' }, 101)],
    { seed: 12, latencyMaxMs: 5 },
  ),
  'more than 10,000 delayed messages stop an Exclusive or Failover consumer': program(
    'plain',
    [step('big-backlog', { variant: 'very many delays on Failover' }, 3370)],
    { seed: 28 },
  ),
  'a job that was granted more time goes to a second worker when its topic moves or its broker restarts': program(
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
  'a job goes to a second worker within its ackTimeoutMs when its topic moves or its broker restarts': program(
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
  'a move of the topic forgets the failures of a message, and its retry delay': program(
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
  'a Failover consumer that joins takes over messages that the active one still holds': program(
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
  'a message that fails after its timeout lets later ones of its key pass': program(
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
  'the timeout runs while a message waits in a busy or paused consumer, so it is handled twice or becomes a dead letter unseen': program(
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
  'a second consumer gets an Exclusive subscription while the first one seeks': program(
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
  'a job waits for a busy worker of several topics or partitions, although another is idle and nobody prefetches': program(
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
  'a Pulsar client hands out what it prefetched before a Failover handover': JSON.parse(
    `{"seed":11000926,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"send","afterMs":1050,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","cy","bob","cy","cy","ann"],"color":"blue"}},{"kind":"binary-consumer","afterMs":4081,"args":{"tenant":"acme","variant":"Failover","worker":"worker11","service":{"subscription":"billing10","settings":{"type":"Failover","start":"earliest"},"style":"binary","habits":["long"]},"concurrency":1}},{"kind":"binary-consumer","afterMs":3000,"args":{"tenant":"acme","variant":"Failover","worker":"worker12","service":{"subscription":"billing10","settings":{"type":"Failover","start":"earliest"},"style":"binary","habits":["long"]},"concurrency":1}}]}`,
  ),
  "an unsubscribe that a new consumer stops halfway has deleted one topic's subscription": JSON.parse(
    `{"seed":11200928,"brokersCount":3,"latencyMaxMs":1,"shapes":{"acme":"scalable","beta":"plain"},"metadataLagMaxMs":100,"steps":[{"kind":"send","afterMs":5,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy","ann","bob","ann","ann","cy"],"color":"red"}},{"kind":"resume-import","afterMs":2,"args":{"tenant":"acme","device":"acmeServer1","topic":"topic2","variant":"without keys","pauseMs":2000}},{"kind":"consume","afterMs":1050,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Key_Shared","deadLetters":{"maxRetries":1,"topic":"acme/shop/failed-billing4"},"retryDelayMs":0,"filter":"properties.color = \u0027red\u0027"},"topics":"list","style":"run","habits":["quick","extends-often","quick","quick","extends-often"]},"concurrency":10,"isMultiplexed":false}},{"kind":"unsubscribe","afterMs":3100,"args":{"tenant":"acme","worker":"worker5","number":0}},{"kind":"consume","afterMs":20,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker7","service":{"subscription":"billing4","settings":{"type":"Key_Shared","deadLetters":{"maxRetries":1,"topic":"acme/shop/failed-billing4"},"retryDelayMs":0,"filter":"properties.color = \u0027red\u0027"},"topics":"list","style":"run","habits":["quick","extends-often","quick","quick","extends-often"]}}}]}`,
  ),
};
