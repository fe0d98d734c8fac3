import type { Program, Step } from '../program.ts';
import { program, step } from './fixed.ts';

const job = step('send-jobs', { variant: 'now', keys: ['ann'] });
const deploy = step('deploy', { worker: 'worker', number: 1 });
const behindBacklog = step('fair-queue', { variant: 'keys arrive behind a backlog' }, 0);
const queue = { type: 'Shared', ackTimeoutMs: 3000 };

function worker(settings: object, habit: string, concurrency: number = 1): Step {
  const service = { subscription: 'billing', settings: { start: 'earliest', ...settings }, style: 'run', habits: [habit] };
  return step('consume', { worker: 'worker', service, concurrency });
}

/** Programs that showed a fault of long jobs or deployments. */
export const fixedJobFaults: Readonly<Record<string, Program>> = {
  'the only worker is refused more time for its job after the topic has moved': program('plain', [
    job,
    worker(queue, 'extends-often'),
    step('unload', { number: 0 }, 1000),
  ]),
  'a lost connection ends an extension, so a job that succeeds is a dead letter too': program('plain', [
    worker({ ...queue, deadLetters: { maxRetries: 3 } }, 'extends-long', 4),
    job,
    step('reset-connections', { number: 0, durationMs: 0 }, 1000),
  ]),
  'a consumer that keeps keys in order forgets its retry delays when it closes': program('plain', [
    job,
    worker({ type: 'Key_Shared', retryDelayMs: 7000 }, 'throws'),
    deploy,
  ]),
  'close() abandons an extended job after 30 s': program('plain', [job, worker(queue, 'extends-long'), deploy]),
  'client.close() quietly ends the reader of a running handler, and the job is acknowledged': program('plain', [
    job,
    worker({ type: 'Shared' }, 'reads'),
    deploy,
  ]),
  'a worker whose jobs each block for a second acknowledges nothing, and is cut off': program('plain', [
    step('big-backlog', { variant: 'blocking jobs on Shared' }),
  ]),
  'a late nack of an attempt that has timed out takes the job from the current attempt': program('plain', [
    step('late-answer', { variant: 'nack of another consumer' }),
  ]),
  'a late extend() of an attempt that has timed out extends the current attempt of the same consumer': program('plain', [
    step('late-answer', { variant: 'extend of the same consumer' }),
  ]),
  'a dead letter says only "fetch failed", without the cause of that error': program('plain', [
    job,
    worker({ type: 'Shared', deadLetters: { maxRetries: 1 } }, 'fetch-fails'),
  ]),
  'the retry delay of one message postpones the timeouts of all others in a consumer that keeps keys in order': program(
    'plain',
    [
      step(
        'consume',
        {
          variant: 'Key_Shared',
          worker: 'worker6',
          service: {
            subscription: 'billing5',
            settings: { type: 'Key_Shared', ackTimeoutMs: 30000, deadLetters: { maxRetries: 1 }, retryDelayMs: 7000 },
            style: 'for-await',
            habits: ['quick', 'postpones', 'quick', 'forgets'],
          },
          isMultiplexed: false,
        },
        9174,
      ),
      step('send', { device: 'acmeServer2', keys: ['bob', 'cy'], color: 'red' }, 12),
      step('send', { device: 'acmeServer1', keys: ['ann', 'ann'], color: 'blue' }, 50),
    ],
    { seed: 2000963, brokersCount: 3, latencyMaxMs: 5 },
  ),
  'an ackUpToHere that is under way when an operator resets the subscription cancels the replay': program(
    'plain',
    [
      step(
        'consume',
        {
          variant: 'Failover',
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: { type: 'Failover', start: 'earliest', retryDelayMs: 0 },
            style: 'ack-up-to-here',
            habits: ['quick'],
          },
          prefetchCount: 0,
        },
        0,
      ),
      step('send', { device: 'acmeServer1', keys: ['cy', 'cy', 'bob', 'ann', 'bob', 'cy'], color: 'blue' }, 51),
      step('change-if-match', { variant: 'revocation', number: 10000, pauseMs: 200 }, 300),
      step('kill-broker-at-write', { writesCount: 3 }, 100),
      step('send', { device: 'acmeServer1', keys: ['ann'], color: 'blue' }, 2),
      step('reset-subscription', { subscription: 'billing1', variant: 'resetcursor/0' }, 3000),
      step('event-source', { device: 'web1', variant: 'id', number: 0, name: 'source3', movesOn: true }, 20),
      step('send', { device: 'acmeServer2', keys: ['cy', 'ann', 'ann', 'ann', 'ann', 'cy'], color: 'blue' }, 50),
      step('event-source', { tenant: 'beta', device: 'web1', variant: 'latest', number: 0, name: 'source6', movesOn: true }, 300),
    ],
    { seed: 3004527, metadataLagMaxMs: 100 },
  ),
  "another consumer's ackUpToHere that is under way during a seek cancels the replay": program(
    'scalable',
    [
      step(
        'consume',
        {
          variant: 'Exclusive',
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: { type: 'Exclusive', start: 'latest', deadLetters: { maxRetries: 1 } },
            style: 'run',
            habits: ['quick'],
          },
          prefetchCount: 0,
          isMultiplexed: false,
        },
        3000,
      ),
      step(
        'send-delayed',
        {
          device: 'acmeServer2',
          variant: 'deliverAt',
          number: 5,
          messages: [
            { key: 'ann', color: 'blue', delayMs: 0 },
            { color: 'blue', delayMs: 0 },
            { key: 'cy', color: 'red', delayMs: 1 },
            { key: 'ann', color: 'red', delayMs: 1 },
            { key: 'ann', color: 'red', delayMs: 3000 },
            { key: 'ann', color: 'blue', delayMs: 1 },
          ],
        },
        0,
      ),
      step(
        'consume',
        {
          variant: 'Failover',
          worker: 'worker4',
          service: {
            subscription: 'billing3',
            settings: { type: 'Failover', start: 'earliest', ackTimeoutMs: 30000, deadLetters: { maxRetries: 3 }, retryDelayMs: 0 },
            style: 'ack-up-to-here',
            habits: ['slow', 'slow', 'slow', 'quick'],
          },
        },
        2,
      ),
      step(
        'consume',
        {
          variant: 'Failover',
          worker: 'worker6',
          service: {
            subscription: 'billing3',
            settings: { type: 'Failover', start: 'earliest', ackTimeoutMs: 30000, deadLetters: { maxRetries: 3 }, retryDelayMs: 0 },
            style: 'ack-up-to-here',
            habits: ['slow', 'slow', 'slow', 'quick'],
          },
          prefetchCount: 5,
        },
        2352,
      ),
      step('seek', { worker: 'worker4', variant: 'date', number: 3001 }, 1),
    ],
    { seed: 78, latencyMaxMs: 40 },
  ),
  'later entries overtake the rest of a batch whose messages run alone': program(
    'plain',
    [
      step(
        'consume',
        {
          variant: 'Failover',
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: { type: 'Failover', deadLetters: { maxRetries: 1 } },
            style: 'run',
            habits: ['quick', 'heeds-long', 'keeps-dying', 'heeds-long'],
          },
          concurrency: 4,
        },
        5,
      ),
      step('send', { device: 'acmeServer1', keys: ['bob', 'ann', 'cy', 'cy', 'cy', 'cy'], color: 'red' }, 300),
      step('send', { device: 'acmeServer2', keys: ['cy', 'bob', 'cy', 'cy', 'ann', 'ann'], color: 'blue' }, 312),
    ],
    { seed: 1028, brokersCount: 2, latencyMaxMs: 5 },
  ),
  'a second Exclusive consumer keeps a worker from reclaiming its jobs': program(
    'plain',
    [
      step(
        'consume',
        {
          variant: 'Exclusive',
          worker: 'worker2',
          service: {
            subscription: 'billing1',
            settings: { type: 'Exclusive', deadLetters: { maxRetries: 3, topic: 'acme/shop/failed-billing1' } },
            style: 'run',
            habits: ['long', 'long', 'fetch-fails', 'long'],
          },
          concurrency: 4,
        },
        1000,
      ),
      step('send', { device: 'acmeServer1', keys: ['cy', 'ann'], color: 'red' }, 0),
      step('kill-broker', { number: 5, durationMs: 500 }, 625),
      step(
        'consume',
        {
          variant: 'Exclusive',
          worker: 'worker6',
          service: {
            subscription: 'billing1',
            settings: { type: 'Exclusive', deadLetters: { maxRetries: 3, topic: 'acme/shop/failed-billing1' } },
            style: 'run',
            habits: ['long', 'long', 'fetch-fails', 'long'],
          },
          concurrency: 4,
        },
        5,
      ),
    ],
    { seed: 4088, brokersCount: 2, latencyMaxMs: 40 },
  ),
  'a job that ran alone is blamed when the next one kills the worker': program(
    'plain',
    [
      step('send-jobs', { variant: 'delayed', keys: ['ann'], deliverAfterMs: 200 }, 745),
      step('send', { device: 'acmeServer1', keys: ['cy', 'bob'], color: 'blue' }, 1000),
      step(
        'consume',
        {
          variant: 'Exclusive',
          worker: 'worker11',
          service: {
            subscription: 'billing10',
            settings: { type: 'Exclusive', start: 'earliest', ackTimeoutMs: 1000, deadLetters: { maxRetries: 1 } },
            style: 'ack-up-to-here',
            habits: ['dies', 'dies', 'dies', 'dies', 'quick'],
          },
        },
        301,
      ),
      step('send-jobs', { variant: 'second-topic', keys: ['bob'] }, 1000),
    ],
    { seed: 4178, brokersCount: 2, latencyMaxMs: 1 },
  ),
  'a partition on another broker never gets the permit of a busy worker': program('partitioned', [behindBacklog], { seed: 2 }),
  'a distant partition misses each reservation of a permit': program('partitioned', [behindBacklog], { latencyMaxMs: 40 }),
  'a key loses its turn when its prefetched job is given back': program('scalable', [behindBacklog], { seed: 2 }),
  'a message in a child segment overtakes the retry of its key in the parent': program(
    'scalable',
    [
      step('send', { device: 'acmeServer2', keys: ['cy', 'bob'], color: 'blue' }, 3231),
      step('merge', { number: 2 }, 10),
      step(
        'consume',
        {
          variant: 'Failover',
          worker: 'worker5',
          service: {
            subscription: 'billing1',
            settings: { type: 'Failover', start: 'latest', deadLetters: { maxRetries: 3 } },
            style: 'run',
            habits: ['throws-late', 'quick', 'heeds', 'heeds-long', 'throws-late', 'quick'],
          },
          prefetchCount: 1,
        },
        10,
      ),
      step('send', { device: 'acmeServer2', keys: ['ann'], color: 'blue' }, 140),
      step('split', { number: 2 }, 300),
      step('send', { device: 'acmeServer1', keys: ['ann', 'cy'], color: 'red' }, 50),
    ],
    { seed: 6072, brokersCount: 3, latencyMaxMs: 1 },
  ),
  'a prefetched job is blamed for a crash once the running one has timed out': JSON.parse(
    `{"seed":8100068,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":1265,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","ann"],"color":"red"}},{"kind":"consume","afterMs":3001,"args":{"tenant":"acme","variant":"Failover","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Failover","start":"earliest","ackTimeoutMs":5000,"deadLetters":{"maxRetries":1}},"style":"run","habits":["keeps-dying","keeps-dying","long"]},"concurrency":2,"prefetchCount":1}}]}`,
  ),
  'a job that times out without a connection lets the next one of its key pass': JSON.parse(
    `{"seed":8101562,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"latest","deadLetters":{"maxRetries":1},"retryDelayMs":100},"style":"abort","habits":["postpones"]}}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"blue"}},{"kind":"consume","afterMs":3300,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker6","service":{"subscription":"billing5","settings":{"type":"Key_Shared","ackTimeoutMs":1000},"style":"run","habits":["heeds-long","heeds-long","quick","heeds-long","quick"]},"concurrency":10,"prefetchCount":0}},{"kind":"send","afterMs":101,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","ann","cy","ann","bob","cy"],"color":"blue"}},{"kind":"silent-network","afterMs":401,"args":{"number":2,"durationMs":45000}}]}`,
  ),
  'a job is not blamed for attempts that its blocked worker never began': JSON.parse(
    `{"seed":9200309,"brokersCount":3,"latencyMaxMs":5,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"ttl","afterMs":3455,"args":{"tenant":"acme","variant":"1","durationMs":3000}},{"kind":"consume","afterMs":9501,"args":{"tenant":"acme","variant":"Failover","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Failover","ackTimeoutMs":1000,"deadLetters":{"maxRetries":2},"retryDelayMs":100,"retryDelayMaxMs":7000},"style":"ack-up-to-here","habits":["blocks","blocks","quick","quick","quick","long"]}}},{"kind":"send","afterMs":1000,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","ann"],"color":"red"}},{"kind":"consume","afterMs":1,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker10","service":{"subscription":"billing1","settings":{"type":"Key_Shared","start":"earliest","retryDelayMs":7000},"style":"for-await","habits":["blocks-long","blocks"]}}}]}`,
  ),
  'a key goes on after its running job was skipped and has timed out': JSON.parse(
    `{"seed":97,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"backlog-quota","afterMs":3,"args":{"tenant":"acme","variant":"producer_request_hold","durationMs":10000}},{"kind":"consume","afterMs":3000,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker6","service":{"subscription":"billing5","settings":{"type":"Key_Shared","start":"latest","ackTimeoutMs":2000},"style":"receive","habits":["heeds-long","heeds","slow"]}}},{"kind":"send","afterMs":300,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann","bob","ann","bob","ann","bob"],"color":"blue"}},{"kind":"reset-subscription","afterMs":3097,"args":{"tenant":"acme","subscription":"billing5","variant":"skip_all"}}]}`,
  ),
  'a Failover worker that has begun a child segment finishes its parent': JSON.parse(
    `{"seed":9301952,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"consume","afterMs":310,"args":{"tenant":"acme","variant":"Failover","worker":"worker6","service":{"subscription":"billing3","settings":{"type":"Failover"},"style":"receive","habits":["extends","slow","heeds"]}}},{"kind":"send","afterMs":3000,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","ann","ann","ann","bob","cy"],"color":"red"}},{"kind":"split","afterMs":2,"args":{"tenant":"acme","number":2}},{"kind":"consume","afterMs":3242,"args":{"tenant":"acme","variant":"Failover","worker":"worker16","service":{"subscription":"billing3","settings":{"type":"Failover"},"style":"receive","habits":["extends","slow","heeds"]},"prefetchCount":1}},{"kind":"send","afterMs":1051,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"red"}}]}`,
  ),
  'a job that another broker fetched for a blocked worker after a seek is not stranded': JSON.parse(
    `{"seed":9302348,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"consume","afterMs":11,"args":{"tenant":"acme","variant":"Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Shared","start":"earliest","retryDelayMaxMs":7000},"style":"run","habits":["quick","blocks","blocks","extends-often"]},"concurrency":2,"prefetchCount":5}},{"kind":"send","afterMs":55,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","bob","cy","ann","bob","bob"],"color":"blue"}},{"kind":"seek","afterMs":1031,"args":{"tenant":"acme","worker":"worker2","variant":"earliest","number":0}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Shared","worker":"worker3","service":{"subscription":"billing1","settings":{"type":"Shared","start":"earliest","retryDelayMaxMs":7000},"style":"run","habits":["quick","blocks","blocks","extends-often"]},"concurrency":4}},{"kind":"seek","afterMs":4000,"args":{"tenant":"acme","worker":"worker3","variant":"message","number":0}}]}`,
  ),
  'a consumer may learn at its reconnection that the subscription was moved back': JSON.parse(
    `{"seed":9401072,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":3000,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","cy"],"color":"red"}},{"kind":"consume","afterMs":20,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Key_Shared","start":"latest","ackTimeoutMs":30000,"retryDelayMs":100},"style":"for-await","habits":["quick","heeds","throws-late","throws-late","throws-late","quick"]},"prefetchCount":0,"isMultiplexed":false}},{"kind":"disconnect-consumers","afterMs":100,"args":{"tenant":"acme","subscription":"billing1"}},{"kind":"reset-subscription","afterMs":5,"args":{"tenant":"acme","subscription":"billing1","variant":"replay?timestamp=0"}}]}`,
  ),
  'a worker that closes while its first jobs are on their way releases them': JSON.parse(
    `{"seed":9500147,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"consume","afterMs":3482,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker3","service":{"subscription":"billing1","settings":{"type":"Key_Shared","start":"earliest","ackTimeoutMs":1000,"retryDelayMs":100},"style":"run","habits":["quick","quick"]},"prefetchCount":5}},{"kind":"send","afterMs":20,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","cy"],"color":"blue"}},{"kind":"close-consumer","afterMs":10,"args":{"tenant":"acme","worker":"worker3","variant":"client","number":500}}]}`,
  ),
  "a handler's reader may end once close has given up": JSON.parse(
    `{"seed":9500352,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":1,"args":{"tenant":"acme","variant":"Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Shared","start":"earliest"},"style":"run","habits":["quick","quick","reads","quick","quick"]}}},{"kind":"send","afterMs":200,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","cy","cy","bob","ann","bob"],"color":"blue"}},{"kind":"close-consumer","afterMs":178,"args":{"tenant":"acme","worker":"worker2","variant":"client","number":500}}]}`,
  ),
  'a reader that opens as the run ends is wound down': JSON.parse(
    `{"seed":9500602,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":320,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","ann","bob","bob","ann","cy"],"color":"blue"}},{"kind":"disks-fill","afterMs":0,"args":{"tenant":"beta","variant":"nearly full","durationMs":5000}},{"kind":"read","afterMs":10,"args":{"tenant":"acme","device":"web1","variant":"id","number":1,"name":"reader1","way":"loop","restMs":-1,"prefetchCount":2}}]}`,
  ),
  'a remote topic keeps its priority after a delivery': JSON.parse(
    `{"seed":9501933,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"typed-send","afterMs":50,"args":{"tenant":"acme","device":"acmeServer2","topic":"topic1","variant":"number","pauseMs":0}},{"kind":"send-jobs","afterMs":0,"args":{"tenant":"acme","variant":"now","keys":["ann","ann","ann","bob"]}},{"kind":"consume","afterMs":623,"args":{"tenant":"acme","variant":"Failover","worker":"worker6","service":{"subscription":"billing5","settings":{"type":"Failover","start":"earliest","ackTimeoutMs":5000,"isPrioritized":true},"topics":"list","style":"run","habits":["quick","extends"]},"concurrency":2}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Failover","worker":"worker8","service":{"subscription":"billing7","settings":{"type":"Failover","start":"earliest","ackTimeoutMs":1000},"topics":"list","style":"ack-up-to-here","habits":[]},"prefetchCount":5}},{"kind":"send-jobs","afterMs":10,"args":{"tenant":"acme","variant":"second-topic","keys":["bob","ann"]}}]}`,
  ),
  'the signal fires when another consumer has taken the Exclusive place': JSON.parse(
    `{"seed":9502538,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":1700,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy","bob"],"color":"blue"}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","ackTimeoutMs":30000,"retryDelayMs":100},"style":"for-await","habits":["heeds-long","heeds-long","quick","blocks-long"]},"prefetchCount":0}},{"kind":"send","afterMs":105,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"red"}},{"kind":"lose-responses","afterMs":7150,"args":{"number":1,"durationMs":100}},{"kind":"consume","afterMs":101,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker6","service":{"subscription":"billing1","settings":{"type":"Exclusive","ackTimeoutMs":30000,"retryDelayMs":100},"style":"for-await","habits":["heeds-long","heeds-long","quick","blocks-long"]}}},{"kind":"send","afterMs":2,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","ann","bob","ann","cy","ann"],"color":"blue"}}]}`,
  ),
  'the seek of a refused Exclusive consumer may fail': JSON.parse(
    `{"seed":9502738,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":23,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"latest","deadLetters":{"maxRetries":3},"filter":"properties.color = \u0027red\u0027"},"style":"run","habits":["final","final"]},"concurrency":2}},{"kind":"consume","afterMs":3308,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker9","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"latest","deadLetters":{"maxRetries":3},"filter":"properties.color = \u0027red\u0027"},"style":"run","habits":["final","final"]}}},{"kind":"seek","afterMs":0,"args":{"tenant":"acme","worker":"worker9","variant":"latest","number":0}}]}`,
  ),
  'a refused seek leaves the consumer connected': JSON.parse(
    `{"seed":9504687,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"scalable","beta":"scalable"},"metadataLagMaxMs":0,"steps":[{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","ackTimeoutMs":2000,"retryDelayMs":7000,"retryDelayMaxMs":7000,"isDurable":false},"style":"run","habits":["heeds-long","quick","heeds-long","quick","heeds-long"]},"concurrency":4}},{"kind":"resume-import","afterMs":20,"args":{"tenant":"beta","device":"betaServer1","topic":"topic3","variant":"keyed","pauseMs":300}},{"kind":"consume","afterMs":3150,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker5","service":{"subscription":"billing1","settings":{"type":"Exclusive","ackTimeoutMs":2000,"retryDelayMs":7000,"retryDelayMaxMs":7000,"isDurable":false},"style":"run","habits":["heeds-long","quick","heeds-long","quick","heeds-long"]},"prefetchCount":5}},{"kind":"seek","afterMs":2,"args":{"tenant":"acme","worker":"worker2","variant":"earliest","number":0}}]}`,
  ),
  "a retry in a grandparent segment keeps a key's order between the later segments": JSON.parse(
    `{"seed":7145,"brokersCount":3,"latencyMaxMs":1,"shapes":{"acme":"scalable","beta":"scalable"},"steps":[{"kind":"event-source","afterMs":1000,"args":{"tenant":"acme","device":"tabCy1","variant":"id","number":0,"filter":"key = \u0027o\u0027\u0027neil\u0027","name":"source1","movesOn":false}},{"kind":"send","afterMs":5,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","ann","bob","bob","bob","bob"],"color":"blue"}},{"kind":"split","afterMs":10,"args":{"tenant":"acme","number":2}},{"kind":"send","afterMs":100,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"blue"}},{"kind":"send","afterMs":300,"args":{"tenant":"beta","device":"betaServer2","keys":["cy"],"color":"red"}},{"kind":"send","afterMs":20,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","cy"],"color":"red"}},{"kind":"event-source","afterMs":0,"args":{"tenant":"acme","device":"tabBob","variant":"id","number":1,"filter":"properties.color = \u0027red\u0027","name":"source2","movesOn":true}},{"kind":"event-source","afterMs":300,"args":{"tenant":"acme","device":"tabAnn2","variant":"latest","number":0,"filter":"key = \u0027o\u0027\u0027neil\u0027","name":"source3","movesOn":true}},{"kind":"consume","afterMs":5,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Key_Shared","start":"earliest","deadLetters":{"maxRetries":2}},"style":"abort","habits":["throws-late","quick","quick"]}}},{"kind":"merge","afterMs":0,"args":{"tenant":"acme","number":3}},{"kind":"consume","afterMs":0,"args":{"tenant":"beta","variant":"Exclusive","worker":"worker7","service":{"subscription":"billing6","settings":{"type":"Exclusive","start":"earliest","ackTimeoutMs":1000},"style":"run","habits":["quick","extends-often","quick","extends-often","dies"]},"concurrency":2,"prefetchCount":5}},{"kind":"consume","afterMs":1000,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker9","service":{"subscription":"billing8","settings":{"type":"Key_Shared","ackTimeoutMs":1000},"style":"run","habits":["quick","blocks","blocks","quick","blocks","quick"]}}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Key_Shared","worker":"tab11","service":{"subscription":"billing10","settings":{"type":"Key_Shared","start":"earliest","ackTimeoutMs":2000,"retryDelayMs":100},"style":"run","habits":["quick","throws","quick","throws","quick","throws"]},"prefetchCount":0,"isMultiplexed":false}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy"],"color":"blue"}},{"kind":"consume","afterMs":50,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker13","service":{"subscription":"billing12","settings":{"type":"Key_Shared","start":"latest"},"topics":"pattern","style":"abort","habits":["quick","quick","quick","final"]},"prefetchCount":5}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"red"}},{"kind":"consume","afterMs":300,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker14","service":{"subscription":"billing4","settings":{"type":"Key_Shared","start":"earliest","deadLetters":{"maxRetries":2}},"style":"abort","habits":["throws-late","quick","quick"]}}},{"kind":"read","afterMs":1000,"args":{"tenant":"acme","device":"web1","variant":"time","number":1000000000,"filter":"key IN (\u0027bob\u0027, \u0027cy\u0027)","name":"reader15","way":"loop","restMs":0}},{"kind":"send","afterMs":10,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","ann","ann","bob","cy","ann"],"color":"blue"}},{"kind":"resume","afterMs":0,"args":{"tenant":"acme","device":"web1","name":"reader15","awayMs":300}},{"kind":"event-source","afterMs":0,"args":{"tenant":"acme","device":"web1","variant":"earliest","number":0,"filter":"properties.color != \u0027red\u0027","name":"source16","movesOn":true}},{"kind":"send","afterMs":50,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","bob"],"color":"red"}},{"kind":"send","afterMs":100,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","ann"],"color":"blue"}},{"kind":"seek","afterMs":0,"args":{"tenant":"acme","worker":"tab11","variant":"latest","number":302}}]}`,
  ),
  'a job that a new consumer of a non-durable subscription extends at once': JSON.parse(
    `{"seed":9800116,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"send","afterMs":1310,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","ann"],"color":"blue"}},{"kind":"consume","afterMs":5,"args":{"tenant":"acme","variant":"Failover","worker":"worker9","service":{"subscription":"billing8","settings":{"type":"Failover","start":"earliest","ackTimeoutMs":5000,"deadLetters":{"maxRetries":2,"topic":"acme/shop/failed-billing8"},"retryDelayMaxMs":7000,"isDurable":false},"topics":"pattern","style":"for-await","habits":["extends","quick","extends","extends"]}}},{"kind":"deploy","afterMs":3365,"args":{"tenant":"acme","worker":"worker9","number":1}}]}`,
  ),
  'a seek to a message that a truncation has deleted': JSON.parse(
    `{"seed":9800426,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"usesTopicDomain":false,"steps":[{"kind":"send","afterMs":6200,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann"],"color":"blue"}},{"kind":"send","afterMs":50,"args":{"tenant":"beta","device":"betaServer2","keys":["cy"],"color":"red"}},{"kind":"consume","afterMs":3000,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"earliest","deadLetters":{"maxRetries":2,"topic":"acme/shop/failed-billing1"}},"style":"run","habits":["heeds"]},"prefetchCount":1}},{"kind":"truncate","afterMs":3010,"args":{"tenant":"acme","variant":"","durationMs":0}},{"kind":"seek","afterMs":7,"args":{"tenant":"acme","worker":"worker2","variant":"message","number":3001}}]}`,
  ),
  'a list of topics that connects while its namespace creates none': JSON.parse(
    `{"seed":9900237,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"consume","afterMs":3320,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker3","service":{"subscription":"billing2","settings":{"type":"Key_Shared","start":"earliest","deadLetters":{"maxRetries":1,"topic":"acme/shop/failed-billing2"},"retryDelayMs":7000,"isPrioritized":true},"topics":"list","style":"receive","habits":["throws","throws","quick","quick"]}}},{"kind":"put-rows","afterMs":1,"args":{"tenant":"acme","device":"priceServer2","keys":["-apple"]}},{"kind":"clear-rows","afterMs":0,"args":{"tenant":"acme","isRecreated":true}}]}`,
  ),
  "a subscription is created between a truncation's skip and its trim": JSON.parse(
    `{"seed":9900874,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"change-if-match","afterMs":50,"args":{"tenant":"acme","variant":"topic policy","number":10000,"pauseMs":200}},{"kind":"send","afterMs":1000,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","bob","ann","bob","ann","cy"],"color":"blue"}},{"kind":"send-large","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","variant":"library","number":4,"messages":[{"key":"ann","color":"red","bytes":300000}]}},{"kind":"event-source","afterMs":3000,"args":{"tenant":"acme","device":"tabCy1","variant":"earliest","number":0,"name":"source1","movesOn":true}},{"kind":"truncate","afterMs":3000,"args":{"tenant":"acme","variant":"","durationMs":0}},{"kind":"send","afterMs":20,"args":{"tenant":"beta","device":"betaServer2","keys":["bob"],"color":"red"}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Failover","worker":"worker3","service":{"subscription":"billing2","settings":{"type":"Failover","start":"earliest","deadLetters":{"maxRetries":1},"retryDelayMaxMs":7000},"style":"ack-up-to-here","habits":["slow","quick","quick","quick","quick"]},"prefetchCount":0}},{"kind":"consume","afterMs":5,"args":{"tenant":"acme","variant":"Failover","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Failover","deadLetters":{"maxRetries":2},"retryDelayMs":0},"style":"receive","habits":["quick"]}}}]}`,
  ),
  'a worker dies in a sealed segment, and its relief reaches the next one': JSON.parse(
    `{"seed":10000281,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"send","afterMs":7609,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","cy"],"color":"blue"}},{"kind":"split","afterMs":3005,"args":{"tenant":"acme","number":0}},{"kind":"send","afterMs":1000,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy"],"color":"blue"}},{"kind":"consume","afterMs":1380,"args":{"tenant":"acme","variant":"Failover","worker":"worker11","service":{"subscription":"billing10","settings":{"type":"Failover","start":"earliest","ackTimeoutMs":5000,"deadLetters":{"maxRetries":1,"topic":"acme/shop/failed-billing10"},"retryDelayMs":100},"topics":"list","style":"run","habits":["quick","keeps-dying"]}}}]}`,
  ),
  'two pattern consumers that start at the end together get no earlier message': JSON.parse(
    `{"seed":10101421,"brokersCount":3,"latencyMaxMs":5,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"send","afterMs":55,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"red"}},{"kind":"send","afterMs":300,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy","cy"],"color":"red"}},{"kind":"consume","afterMs":3000,"args":{"tenant":"acme","variant":"Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Shared","start":"latest","ackTimeoutMs":5000,"retryDelayMs":100},"topics":"pattern","style":"receive","habits":["dies","keeps-dying","dies","quick","quick"]}}},{"kind":"consume","afterMs":1,"args":{"tenant":"acme","variant":"Shared","worker":"worker3","service":{"subscription":"billing1","settings":{"type":"Shared","start":"latest","ackTimeoutMs":5000,"retryDelayMs":100},"topics":"pattern","style":"receive","habits":["dies","keeps-dying","dies","quick","quick"]}}}]}`,
  ),
  'the page before a truncated message of a partitioned topic is empty': JSON.parse(
    `{"seed":10101973,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":100,"steps":[{"kind":"minutes-pass","afterMs":100,"args":{}},{"kind":"send","afterMs":2,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","ann"],"color":"blue"}},{"kind":"history","afterMs":50,"args":{"tenant":"acme","device":"tabAnn1","variant":"before a reader","name":"history1","restMs":0}},{"kind":"truncate","afterMs":300,"args":{"tenant":"acme","variant":"","durationMs":0}}]}`,
  ),
  'a replay is not undone by a consumer that was reconnecting': JSON.parse(
    `{"seed":10201103,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann","bob"],"color":"red"}},{"kind":"consume","afterMs":1000,"args":{"tenant":"acme","variant":"Shared","worker":"worker3","service":{"subscription":"billing2","settings":{"type":"Shared","retryDelayMs":100},"style":"abort","habits":["quick","heeds","throws-late","heeds","heeds"]},"prefetchCount":0}},{"kind":"disconnect-consumers","afterMs":3155,"args":{"tenant":"acme","subscription":"billing2"}},{"kind":"reset-subscription","afterMs":2,"args":{"tenant":"acme","subscription":"billing2","variant":"replay?timestamp=0"}}]}`,
  ),
  'the rest of a chunked message that eviction has cut leaves the backlog': JSON.parse(
    `{"seed":10202078,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Shared","start":"latest","ackTimeoutMs":1000,"deadLetters":{"maxRetries":3,"topic":"acme/shop/failed-billing1"},"retryDelayMs":100,"filter":"properties.color = \u0027red\u0027","concurrencyPerKey":2},"style":"run","habits":["keeps-throwing","keeps-throwing"]},"isMultiplexed":false}},{"kind":"backlog-quota","afterMs":10,"args":{"tenant":"acme","variant":"consumer_backlog_eviction","durationMs":10000}},{"kind":"send-otherwise","afterMs":1001,"args":{"tenant":"acme","device":"acmeServer1","variant":"chunks","number":1,"messages":[{"key":"bob","color":"red","bytes":300}]}}]}`,
  ),
  'a seek reports no gap because the metadata is unavailable': JSON.parse(
    `{"seed":10202355,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"consume","afterMs":57,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Key_Shared","start":"earliest","filter":"properties.color = \u0027red\u0027","isDurable":false},"topics":"list","style":"run","habits":["extends-late"]},"concurrency":4}},{"kind":"metadata-outage","afterMs":3420,"args":{"number":1,"durationMs":1000}},{"kind":"seek","afterMs":2,"args":{"tenant":"acme","worker":"worker2","variant":"date","number":302}}]}`,
  ),
  'a producer is not refused because of its own attempt that has timed out': JSON.parse(
    `{"seed":10300292,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"red"}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"red"}},{"kind":"pause-broker","afterMs":50,"args":{"number":0,"durationMs":15000}},{"kind":"send","afterMs":0,"args":{"tenant":"beta","device":"betaServer1","keys":["ann","bob","bob","cy","cy","ann"],"color":"red"}},{"kind":"user-send","afterMs":3501,"args":{"tenant":"acme","user":"eve","variant":"plain","messages":[{"key":"bob","color":"red"}]}},{"kind":"consume","afterMs":5,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Key_Shared","start":"earliest","filter":"properties.color = \u0027red\u0027"},"style":"run","habits":["heeds","quick","quick","keeps-dying"]},"isMultiplexed":false}}]}`,
  ),
  'a job waits for a consumer that was closed while it connected': JSON.parse(
    `{"seed":10500121,"brokersCount":3,"latencyMaxMs":40,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":100,"steps":[{"kind":"send","afterMs":3002,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"red"}},{"kind":"work-queue","afterMs":2,"args":{"tenant":"acme","variant":"receive","worker":"worker4","service":{"subscription":"billing3","settings":{"type":"Shared","start":"earliest","ackTimeoutMs":1000},"topics":"pattern","style":"receive","habits":["quick"]},"prefetchCount":0}},{"kind":"work-queue","afterMs":0,"args":{"tenant":"acme","variant":"abort","worker":"worker6","service":{"subscription":"billing5","settings":{"type":"Shared","start":"earliest","ackTimeoutMs":2000,"filter":"properties.color = \u0027red\u0027"},"style":"abort","habits":["blocks","quick"]},"prefetchCount":0,"isMultiplexed":false}},{"kind":"send-jobs","afterMs":50,"args":{"tenant":"acme","variant":"now","keys":["cy","ann"]}},{"kind":"close-consumer","afterMs":10,"args":{"tenant":"acme","worker":"worker4","variant":"client","number":500}}]}`,
  ),
  "a blocked worker's chunked message is redelivered whole": JSON.parse(
    `{"seed":10500228,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":100,"steps":[{"kind":"consume","afterMs":3307,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker4","service":{"subscription":"billing3","settings":{"type":"Exclusive","ackTimeoutMs":1000,"deadLetters":{"maxRetries":2},"retryDelayMs":0},"style":"ack-up-to-here","habits":["blocks","blocks","blocks","blocks","blocks"]},"prefetchCount":1}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"blue"}},{"kind":"send-otherwise","afterMs":2,"args":{"tenant":"acme","device":"acmeServer1","variant":"batch","number":1,"messages":[{"key":"ann","color":"blue"}]}},{"kind":"send-otherwise","afterMs":605,"args":{"tenant":"acme","device":"acmeServer2","variant":"single","number":4,"messages":[{"key":"ann","color":"blue"}]}},{"kind":"send-otherwise","afterMs":1,"args":{"tenant":"acme","device":"acmeServer1","variant":"chunks","number":0,"messages":[{"color":"blue","bytes":300}]}}]}`,
  ),
  'a handler that ignores a seek frees its key after one more timeout': JSON.parse(
    `{"seed":10600145,"brokersCount":3,"latencyMaxMs":1,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"consume","afterMs":6,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker4","service":{"subscription":"billing3","settings":{"type":"Key_Shared","start":"earliest","ackTimeoutMs":2000},"style":"run","habits":["extends-late","extends-long","extends-late","quick","extends-late"]},"concurrency":2}},{"kind":"send","afterMs":300,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"blue"}},{"kind":"send","afterMs":2,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy"],"color":"blue"}},{"kind":"seek","afterMs":3000,"args":{"tenant":"acme","worker":"worker4","variant":"date","number":302}},{"kind":"send","afterMs":7,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","bob"],"color":"red"}}]}`,
  ),
  'a worker that has blocked gets prefetched jobs with their old counts': JSON.parse(
    `{"seed":10600726,"brokersCount":3,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":100,"steps":[{"kind":"consume","afterMs":2912,"args":{"tenant":"acme","variant":"Key_Shared","worker":"tab7","service":{"subscription":"billing6","settings":{"type":"Key_Shared","start":"latest","retryDelayMs":100},"style":"run","habits":["blocks-long","throws-late","quick","heeds","heeds-long"]},"concurrency":10}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","cy"],"color":"red"}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann"],"color":"blue"}},{"kind":"consume","afterMs":3000,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker8","service":{"subscription":"billing6","settings":{"type":"Key_Shared","start":"latest","retryDelayMs":100},"style":"run","habits":["blocks-long","throws-late","quick","heeds","heeds-long"]},"prefetchCount":5}},{"kind":"send","afterMs":2,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","ann","bob","ann","cy","cy"],"color":"blue"}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"blue"}}]}`,
  ),
  'a deleted message with the value that a filter requires may cause a gap': JSON.parse(
    `{"seed":10601595,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"read","afterMs":376,"args":{"tenant":"acme","device":"web1","variant":"latest","number":0,"filter":"properties.color IN (\u0027red\u0027, \u0027green\u0027) AND NOT (key = \u0027ann\u0027 OR key = \u0027bob\u0027)","name":"reader2","way":"receive","restMs":2000}},{"kind":"send","afterMs":3000,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann"],"color":"red"}},{"kind":"truncate","afterMs":3000,"args":{"tenant":"acme","variant":"","durationMs":0}},{"kind":"resume","afterMs":1000,"args":{"tenant":"acme","device":"web1","name":"reader2","awayMs":-1}}]}`,
  ),
  "a late report of a timed-out job lets its key's next message overtake it": JSON.parse(
    `{"seed":11000142,"brokersCount":3,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"consume","afterMs":2054,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker6","service":{"subscription":"billing5","settings":{"type":"Exclusive","start":"earliest","ackTimeoutMs":2000},"style":"run","habits":["very-long","very-long"]},"concurrency":10,"prefetchCount":2,"isMultiplexed":false}},{"kind":"send","afterMs":3100,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann","ann","cy","ann","cy","cy"],"color":"blue"}},{"kind":"pause-broker","afterMs":1347,"args":{"number":1,"durationMs":15000}}]}`,
  ),
  'each chunk of a message takes a turn among the keys': JSON.parse(
    `{"seed":11302877,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"send-otherwise","afterMs":1390,"args":{"tenant":"acme","device":"acmeServer1","variant":"chunks","number":1,"messages":[{"color":"blue","bytes":300}]}},{"kind":"work-queue","afterMs":2,"args":{"tenant":"acme","variant":"run","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Shared","start":"earliest","ackTimeoutMs":2000,"retryDelayMs":0,"concurrencyPerKey":2,"isPrioritized":true},"topics":"list","style":"run","habits":["heeds-long"]},"prefetchCount":0}},{"kind":"send","afterMs":2,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy","ann","ann","bob","ann","cy"],"color":"red"}}]}`,
  ),
  'a timeout that is rounded up counts as an extension': JSON.parse(
    `{"seed":9200091,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"scalable","beta":"scalable"},"steps":[{"kind":"consume","afterMs":1000,"args":{"tenant":"acme","variant":"Failover","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Failover","deadLetters":{"maxRetries":2}},"style":"abort","habits":["quick","quick","extends-long","quick","quick"]}}},{"kind":"type-change","afterMs":0,"args":{"tenant":"acme","variant":"from Key_Shared to Failover"}},{"kind":"seek","afterMs":3000,"args":{"tenant":"acme","worker":"worker2","variant":"earliest","number":31}},{"kind":"send","afterMs":10,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy"],"color":"red"}},{"kind":"change-rights","afterMs":20,"args":{"tenant":"acme","number":5,"choice":"none"}},{"kind":"restart-broker","afterMs":5,"args":{"number":4,"durationMs":0}},{"kind":"pause-broker","afterMs":300,"args":{"number":5,"durationMs":4000}},{"kind":"presence","afterMs":5,"args":{"tenant":"acme","device":"tabCy1","name":"presence3","state":746409}},{"kind":"disconnect-consumers","afterMs":10,"args":{"tenant":"acme","subscription":"billing1"}},{"kind":"backlog-quota","afterMs":300,"args":{"tenant":"acme","variant":"consumer_backlog_eviction","durationMs":10000}},{"kind":"offload","afterMs":3000,"args":{"tenant":"acme","number":1}},{"kind":"unload","afterMs":3000,"args":{"tenant":"acme","number":3}},{"kind":"seek","afterMs":0,"args":{"tenant":"acme","worker":"worker2","variant":"earliest","number":3001}},{"kind":"reset-connections","afterMs":300,"args":{"number":5,"durationMs":0}},{"kind":"use-presence","afterMs":1,"args":{"tenant":"acme","name":"presence3","variant":"close","state":461909}},{"kind":"use-presence","afterMs":20,"args":{"tenant":"acme","name":"presence3","variant":"set often","state":292412}},{"kind":"send","afterMs":1000,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy"],"color":"blue"}},{"kind":"send","afterMs":3000,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob"],"color":"blue"}}]}`,
  ),
  'an extended job blocks its key after a move, so that other keys overtake': program('plain', [
    job,
    worker({ type: 'Exclusive' }, 'extends'),
    job,
    step('unload', { number: 0 }),
    step('send-jobs', { variant: 'now', keys: ['bob'] }),
  ]),
  'a worker leaves an extended job in a sealed segment, whose key the next worker is not told': JSON.parse(
    `{"seed":9400035,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"partitioned","beta":"partitioned"},"storage":"bookies","steps":[{"kind":"put-rows","afterMs":100,"args":{"tenant":"acme","device":"priceServer1","keys":["apple"]}},{"kind":"send","afterMs":10,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy","ann"],"color":"red"}},{"kind":"send","afterMs":300,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","cy","cy","cy","ann","ann"],"color":"red"}},{"kind":"table-view","afterMs":2,"args":{"tenant":"acme","device":"tabAnn2","name":"table1","variant":"compacted reader","restMs":0}},{"kind":"compact-rows","afterMs":1000,"args":{"tenant":"acme","trims":true}},{"kind":"compact-rows","afterMs":1,"args":{"tenant":"acme","trims":true}},{"kind":"event-source","afterMs":0,"args":{"tenant":"acme","device":"tabBob","variant":"last","number":3,"filter":"properties.color = \u0027red\u0027","name":"source2","movesOn":false}},{"kind":"kill-bookie","afterMs":3000,"args":{"tenant":"acme","variant":"b3","durationMs":3000}},{"kind":"convert","afterMs":0,"args":{"tenant":"acme","number":1}},{"kind":"user-send","afterMs":0,"args":{"tenant":"acme","user":"dee","variant":"plain","messages":[{"color":"red"}]}},{"kind":"leave-page","afterMs":2,"args":{"tenant":"acme","number":0,"choice":"30"}},{"kind":"event-source","afterMs":300,"args":{"tenant":"acme","device":"web1","variant":"last","number":1,"name":"source3","movesOn":false}},{"kind":"rotate-issuer","afterMs":2,"args":{"tenant":"acme","number":4,"choice":""}},{"kind":"send","afterMs":5,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","ann","cy","bob","bob","ann"],"color":"blue"}},{"kind":"consume","afterMs":300,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Exclusive","start":"earliest","deadLetters":{"maxRetries":3,"topic":"acme/shop/failed-billing4"},"retryDelayMs":7000},"style":"receive","habits":["extends-often"]},"isMultiplexed":false}},{"kind":"close-consumer","afterMs":300,"args":{"tenant":"acme","worker":"worker5","variant":"client","number":30000}},{"kind":"revoke-writer","afterMs":3000,"args":{"tenant":"acme","user":"dee"}},{"kind":"event-source","afterMs":50,"args":{"tenant":"acme","device":"web2","variant":"id","number":5,"name":"source6","movesOn":true,"ignoresBareIds":true}},{"kind":"pause-broker","afterMs":0,"args":{"number":5,"durationMs":300}},{"kind":"disks-fill","afterMs":300,"args":{"tenant":"acme","variant":"full","durationMs":5000}},{"kind":"revoke-writer","afterMs":5,"args":{"tenant":"acme","user":"dee"}}]}`,
  ),
};
