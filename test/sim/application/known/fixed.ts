import type { Program, Shape, Step } from '../program.ts';

/** A step on the topic of `acme`. */
export function step(kind: string, args: object = {}, afterMs: number = 100): Step {
  return { kind, afterMs, args: { tenant: 'acme', ...args } };
}

export function program(shape: Shape, steps: readonly Step[], setUp: Partial<Program> = {}): Program {
  return { seed: 1, brokersCount: 2, latencyMaxMs: 1, shapes: { acme: shape, beta: 'plain' }, steps, ...setUp };
}

/** A program of one operator's task. */
export function task(kind: string, variant: string, shape: Shape = 'plain', changes: string[] = [], setUp: Partial<Program> = {}): Program {
  const { storage, ...rest } = setUp;
  return program(shape, [step(kind, { variant, changes, policies: [], ...(storage && { storage }) })], rest);
}

const sendOf = (keys: string[], afterMs: number): Step => step('send', { device: 'server', keys, color: 'red' }, afterMs);

function answer(variant: string, wording: string): Program {
  return program('plain', [step('stream-answer', { variant, name: 'answer', pauseMs: 0, wording })]);
}

/** Programs that showed a fault which needs a certain timing. */
export const fixedFaults: Readonly<Record<string, Program>> = {
  'the journal takes the room that the flush of a burst needs': task('consume-full-disk', 'a burst behind delayed jobs', 'plain', [], {
    storage: 'standalone',
  }),
  "the notice of a failure pushes a later topic's job to a prioritized worker": program(
    'plain',
    [
      step(
        'consume',
        {
          variant: 'Key_Shared',
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: {
              type: 'Key_Shared',
              start: 'earliest',
              deadLetters: { maxRetries: 2, topic: 'acme/shop/failed-billing1' },
              retryDelayMaxMs: 7000,
              isPrioritized: true,
            },
            topics: 'list',
            style: 'abort',
            habits: ['throws-late', 'quick'],
          },
        },
        10,
      ),
      step('send-jobs', { variant: 'second-topic', keys: ['bob', 'cy'] }, 7),
      step('send-jobs', { variant: 'now', keys: ['ann', 'bob', 'bob', 'cy', 'ann', 'ann', 'bob', 'cy'] }, 20),
    ],
    { seed: 500_026, latencyMaxMs: 5 },
  ),
  'after a conversion, a message without a key is stored again although its sequence id is not new': program(
    'partitioned',
    [
      step('resume-import', { device: 'acmeServer2', topic: 'topic4', variant: 'without keys', pauseMs: 2000 }, 802),
      step('convert', { number: 1 }, 1570),
    ],
    { seed: 500_032 },
  ),
  'a filtered reader is not told its position before its broker stops, and later gets a false gap': program(
    'plain',
    [
      step('event-source', { name: 'source', device: 'tabAnn1', variant: 'last', number: 1000, filter: "key = 'ann'", movesOn: true }, 5000),
      sendOf(['cy'], 1000),
      step('days-pass', { days: 30 }),
    ],
    { seed: 880102774, brokersCount: 3 },
  ),
  'a connected consumer makes the restore of a topic that has split fail': task(
    'back-up-and-restore',
    'everything into a new cluster',
    'scalable',
    [],
    { seed: 2 },
  ),
  "an inbox's receive() keeps its timeout while the inbox connects": program(
    'plain',
    [step('inbox', { name: 'inbox1', device: 'tabAnn1', way: 'timeout' })],
    { latencyMaxMs: 40 },
  ),
  'a user stays present while the browser keeps the page that it has left': program('plain', [
    step('presence', { name: 'presence1', device: 'web1' }),
    step('presence', { name: 'presence2', device: 'tabAnn1' }),
    step('use-presence', { name: 'presence2', variant: 'navigate' }, 500),
  ]),
  'a tab that gives up on a paused broker counts as gone': program(
    'scalable',
    [
      step('presence', { tenant: 'acme', device: 'web2', name: 'presence5', state: 933648 }, 1302),
      step('presence', { tenant: 'acme', device: 'tabCy1', name: 'presence6' }, 300),
      step('presence', { tenant: 'beta', device: 'tabCy1', name: 'presence9' }, 7800),
      step('presence', { tenant: 'acme', device: 'web2', name: 'presence10', state: 538085 }, 20),
      step('pause-broker', { number: 3, durationMs: 15000 }, 1015),
    ],
    { seed: 1002914, brokersCount: 3, latencyMaxMs: 40, shapes: { acme: 'scalable', beta: 'scalable' } },
  ),
  "a reader's receive() without a timeout returns undefined after 30 s": program('plain', [
    step('read', { name: 'reader1', device: 'web1', variant: 'earliest', number: 0, way: 'receive', restMs: 0 }),
    sendOf(['ann', 'cy'], 31_000),
  ]),
  'a retried answer has the start of one attempt and the end of another': answer('dies', 'different'),
  'a part that ends inside an emoji is stored as another text': answer('succeeds', 'cut inside an emoji'),
  'a connected producer of a terminated topic gets SEND_FAILED instead of 412': answer('is stopped', 'the same'),
  'a filter with half an emoji looks like an outage, or throws a URIError': program('plain', [
    step('read-wrongly', { device: 'web1', what: "half an emoji in a page's filter" }),
  ]),
  'a dead letter without a key gets the key of its batch': program('plain', [
    step('send-otherwise', { device: 'server', variant: 'batch', number: 0, messages: [{ key: 'ann', color: 'red' }, { color: 'red' }] }),
    step('consume', {
      worker: 'worker1',
      concurrency: 1,
      service: {
        subscription: 'billing',
        settings: { type: 'Shared', deadLetters: { maxRetries: 1 } },
        style: 'run',
        habits: ['keeps-throwing', 'keeps-throwing'],
      },
    }),
  ]),
  'ackUpToHere acknowledges a message of another partition that was never delivered': JSON.parse(
    `{"seed":431,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"consume","afterMs":1070,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker4","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"latest","ackTimeoutMs":2000,"retryDelayMs":100},"style":"ack-up-to-here","habits":["dies","dies","quick","quick","dies","quick"]}}},{"kind":"send","afterMs":3300,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","cy","ann","cy","ann","ann"],"color":"red"}}]}`,
  ),
  'a new subscription with a filter is refused with 412 on a scalable topic that has split': JSON.parse(
    `{"seed":62,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"split","afterMs":456,"args":{"tenant":"acme","number":2}},{"kind":"send","afterMs":10,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy"],"color":"blue"}},{"kind":"consume","afterMs":5026,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker12","service":{"subscription":"billing11","settings":{"type":"Exclusive","start":"earliest","ackTimeoutMs":2000,"retryDelayMs":100,"filter":"properties.color = 'red'"},"style":"ack-up-to-here","habits":["slow"]}}}]}`,
  ),
  'sends that meet the deletion of their topic cause an unhandled rejection': program(
    'plain',
    [step('recreate', {}, 3000), sendOf(['bob', 'ann', 'bob', 'bob', 'ann', 'ann'], 50), sendOf(['bob', 'ann'], 1), step('recreate', {}, 2)],
    { seed: 200 },
  ),
  'a new producer fails with 503 during a failover': program(
    'partitioned',
    [
      step('kill-broker-at-write', { writesCount: 3 }, 350),
      sendOf(['ann'], 50),
      step('kill-broker-at-write', { writesCount: 6 }, 4500),
      step('send', { tenant: 'beta', device: 'betaServer1', keys: ['cy'], color: 'red' }, 470),
    ],
    { seed: 42 },
  ),
  'a producer is refused because of its own earlier attempt': program(
    'plain',
    [
      step('transaction', { device: 'server', variant: 'commit', messages: [{ key: 'ann' }], workMs: 0 }, 1420),
      step('trim', { durationMs: 0 }, 7180),
      step('pause-broker', { number: 4, durationMs: 15_000 }),
      sendOf(['ann'], 3000),
    ],
    { seed: 368, brokersCount: 3, latencyMaxMs: 5 },
  ),
  "a tab that has slept replaces the newer presence state of the user's other tab": program('plain', [
    step('presence', { name: 'presence1', device: 'tabCy1', state: 1 }),
    step('presence', { name: 'presence2', device: 'tabCy2', state: 2 }, 500),
    step('device-sleeps', { number: 0, durationMs: 90_000 }, 500),
  ]),
  'a batch is never delivered again to consumers with a timeout, after it has killed two of them': program('plain', [
    sendOf(['ann', 'ann'], 0),
    step('consume', {
      worker: 'worker',
      service: {
        subscription: 'billing',
        style: 'run',
        habits: ['keeps-dying'],
        settings: { type: 'Shared', ackTimeoutMs: 5000, deadLetters: { maxRetries: 2 }, start: 'earliest' },
      },
    }),
  ]),
  'after a partition has moved, ackUpToHere leaves earlier messages of other partitions unacknowledged': program(
    'partitioned',
    [
      step('send', { device: 'acmeServer1', keys: ['cy', 'bob', 'ann', 'ann', 'ann', 'cy'], color: 'red' }, 1012),
      step(
        'consume',
        {
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: { type: 'Failover', start: 'latest' },
            style: 'ack-up-to-here',
            habits: ['slow', 'blocks', 'slow'],
          },
        },
        0,
      ),
      step('unload', { number: 0 }, 1570),
    ],
    { seed: 596, latencyMaxMs: 5 },
  ),
  'ackUpToHere leaves out a delayed message that was handed out before an older one': program(
    'partitioned',
    [
      step('send-jobs', { variant: 'now', keys: ['cy'] }, 9347),
      step(
        'consume',
        {
          worker: 'worker8',
          service: {
            subscription: 'billing7',
            settings: { type: 'Failover', ackTimeoutMs: 1000 },
            topics: 'list',
            style: 'ack-up-to-here',
            habits: ['quick'],
          },
        },
        3000,
      ),
      step('send-jobs', { variant: 'delayed', keys: ['ann', 'ann'], deliverAfterMs: 200 }, 0),
      step('put-rows', { device: 'priceServer1', keys: ['cy', 'cy'] }, 50),
    ],
    { seed: 60394, metadataLagMaxMs: 100 },
  ),
  'a refused unsubscribe() cuts the connection, so a job in progress goes to a second worker': program(
    'plain',
    [
      step(
        'consume',
        {
          worker: 'worker5',
          service: {
            subscription: 'billing4',
            settings: { type: 'Key_Shared', start: 'earliest', retryDelayMs: 0, filter: "properties.color = 'red'" },
            style: 'run',
            habits: ['extends-late', 'extends-late', 'extends-long', 'extends-late'],
          },
        },
        1302,
      ),
      step('send', { device: 'acmeServer1', keys: ['ann', 'bob'], color: 'red' }, 35),
      step(
        'consume',
        {
          worker: 'worker7',
          service: {
            subscription: 'billing4',
            settings: { type: 'Key_Shared', start: 'earliest', retryDelayMs: 0, filter: "properties.color = 'red'" },
            style: 'run',
            habits: ['extends-late', 'extends-late', 'extends-long', 'extends-late'],
          },
          concurrency: 10,
        },
        1000,
      ),
      step('unsubscribe', { worker: 'worker5', number: 0 }, 1526),
    ],
    { seed: 1081 },
  ),
  'a new handle fails with REFUSED 503, or with 401 for a token that has expired meanwhile, if its first seconds meet a failover': program('plain', [
    step('pause-broker', { number: 1, durationMs: 15_000 }),
    step('read', { name: 'reader1', device: 'tabAnn2', variant: 'earliest', number: 0, way: 'loop', restMs: 0 }, 5350),
  ]),
  'a new producer or consumer fails with REFUSED 503 if the metadata is unavailable for its first five seconds': program('plain', [
    step('metadata-outage', { number: 0, durationMs: 8000 }),
    step('send', { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' }),
  ]),
  'history before the first message of a reader with `last` repeats one that was being written to another partition': program(
    'partitioned',
    [
      step('send', { device: 'acmeServer2', keys: ['ann', 'cy'], color: 'red' }, 0),
      step('history', { name: 'history1', device: 'tabCy1', variant: 'before a reader', restMs: 0, count: 2 }, 10),
    ],
    { seed: 126, latencyMaxMs: 40 },
  ),
  'history before the first message of a reader with `last` misses older ones, if a new message overtakes the last ones': program(
    'partitioned',
    [
      step('history', { device: 'tabAnn2', variant: 'before a reader', name: 'history1', restMs: 0, count: 1000 }, 1),
      step('history', { device: 'tabAnn2', variant: 'all', name: 'history2', restMs: 0, count: 3 }, 50),
      step('send', { device: 'acmeServer1', keys: ['ann', 'ann', 'ann', 'ann', 'ann', 'bob'], color: 'red' }, 5),
      step('send', { device: 'acmeServer2', keys: ['cy'], color: 'blue' }, 10),
      step('send', { device: 'acmeServer1', keys: ['cy', 'cy'], color: 'red' }, 0),
      step('send', { device: 'acmeServer2', keys: ['bob', 'cy'], color: 'red' }, 20),
      step('history', { device: 'web1', variant: 'before a reader', name: 'history3', restMs: 0, count: 2 }, 105),
      step('send', { device: 'acmeServer2', keys: ['bob'], color: 'red' }, 4),
    ],
    { seed: 2001046, brokersCount: 3, latencyMaxMs: 5, metadataLagMaxMs: 100 },
  ),
  'a filtered reader gets the event gap for messages that it had passed before its partition moved': program(
    'partitioned',
    [
      step('read', { device: 'web1', variant: 'earliest', number: 0, name: 'reader1', way: 'signal', restMs: -1, prefetchCount: 1000 }, 0),
      step('read', { device: 'web1', variant: 'last', number: 2, filter: "key = 'ann'", name: 'reader2', way: 'timeout', restMs: 0 }, 40),
      step('send', { device: 'acmeServer2', keys: ['bob', 'bob'], color: 'blue' }, 1025),
      step('trim', { variant: '', durationMs: 3000 }, 1320),
    ],
    { seed: 4001148, latencyMaxMs: 5, shapes: { acme: 'partitioned', beta: 'partitioned' }, metadataLagMaxMs: 100 },
  ),
  'a consumer gets the event reset, because a crash has lost the last acknowledgements': program(
    'partitioned',
    [
      step(
        'consume',
        {
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: { type: 'Shared', start: 'latest', retryDelayMaxMs: 7000 },
            topics: 'pattern',
            style: 'receive',
            habits: ['quick'],
          },
          prefetchCount: 1,
        },
        1000,
      ),
      step('kill-broker', { number: 1, durationMs: 500 }, 0),
      step('send', { tenant: 'beta', device: 'betaServer1', keys: ['cy', 'bob'], color: 'blue' }, 204),
      step('send', { device: 'acmeServer1', keys: ['bob'], color: 'red' }, 300),
      step('kill-broker', { number: 2, durationMs: 500 }, 300),
      step(
        'consume',
        {
          worker: 'worker7',
          service: {
            subscription: 'billing1',
            settings: { type: 'Shared', start: 'latest', retryDelayMaxMs: 7000 },
            topics: 'pattern',
            style: 'receive',
            habits: ['quick'],
          },
          prefetchCount: 1,
        },
        1000,
      ),
      step('send', { device: 'acmeServer1', keys: ['bob', 'cy'], color: 'blue' }, 10),
      step('kill-broker', { number: 3, durationMs: 12000 }, 100),
    ],
    { seed: 94, brokersCount: 3, metadataLagMaxMs: 100, shapes: { acme: 'partitioned', beta: 'partitioned' } },
  ),
  'a pattern misses the messages of a topic that appears while its worker restarts': program(
    'plain',
    [
      step('send', { device: 'acmeServer1', keys: ['ann'], color: 'red' }, 4354),
      step(
        'consume',
        {
          worker: 'worker9',
          service: {
            subscription: 'billing8',
            settings: { type: 'Shared', start: 'latest', ackTimeoutMs: 2000 },
            topics: 'pattern',
            style: 'run',
            habits: ['quick', 'dies', 'dies', 'quick', 'dies', 'quick'],
          },
          concurrency: 4,
          prefetchCount: 0,
        },
        0,
      ),
      step('send', { device: 'acmeServer1', keys: ['cy', 'bob', 'cy', 'ann', 'ann', 'bob'], color: 'blue' }, 20),
      step('send-jobs', { variant: 'second-topic', keys: ['bob', 'cy', 'ann', 'ann', 'bob', 'bob', 'bob', 'cy'] }, 3),
    ],
    { seed: 90230, latencyMaxMs: 5 },
  ),
};
