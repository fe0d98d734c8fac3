import type { KnownFailure } from './known-failure.js';

/* The programs are as --program takes them. A detail ends with the subscription's circumstances. */

export const consumingFailures: readonly KnownFailure[] = [
  {
    title: 'After a worker has died, a pending delayed message stalls an Exclusive or Failover subscription with dead letters',
    check: 'consumer-loss',
    alsoFails: ['consumer-backlog', 'job-waits'],
    detail: /\((Exclusive|Failover) .*dead letters.*a delayed message.*(a dead or blocked worker|a fault)/,
    program: JSON.parse(
      `{"seed":25,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send-jobs","afterMs":0,"args":{"tenant":"acme","variant":"now","keys":["ann","bob"]}},{"kind":"send","afterMs":5,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann"],"color":"red"}},{"kind":"send-jobs","afterMs":2,"args":{"tenant":"acme","variant":"delayed","keys":["ann","bob","bob","bob","ann","bob","ann","cy"],"deliverAfterMs":3600000}},{"kind":"send","afterMs":1510,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","ann"],"color":"blue"}},{"kind":"consume","afterMs":3010,"args":{"tenant":"acme","variant":"Failover","worker":"tab6","service":{"subscription":"billing5","settings":{"type":"Failover","start":"earliest","deadLetters":{"maxRetries":2},"retryDelayMs":100},"style":"abort","habits":["quick","long","quick","long","keeps-dying","long"]},"prefetchCount":0}}]}`,
    ),
  },
  {
    title: 'After a worker has died, a batch is never delivered again to consumers with a small prefetch or a timeout',
    check: 'consumer-loss',
    alsoFails: ['consumer-backlog'],
    detail: /dead letters.*(a dead or blocked worker|a fault)/,
    program: JSON.parse(
      `{"seed":219,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"work-queue","afterMs":304,"args":{"tenant":"acme","variant":"abort","worker":"worker4","service":{"subscription":"billing3","settings":{"type":"Shared","start":"latest","ackTimeoutMs":5000,"deadLetters":{"maxRetries":2}},"style":"abort","habits":["keeps-dying","extends-late","extends-late","extends-late","quick","keeps-dying"]},"prefetchCount":0}},{"kind":"send","afterMs":1000,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann"],"color":"blue"}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann"],"color":"blue"}}]}`,
    ),
  },
  {
    title: 'A job that kills its worker takes another job of its batch to the dead letters',
    check: 'letter-undeserved',
    detail: /after 0 failures .*connection was cut/,
    program: JSON.parse(
      `{"seed":175,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"partitioned","beta":"plain"},"steps":[{"kind":"send","afterMs":1,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","bob"],"color":"red"}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","deadLetters":{"maxRetries":1},"retryDelayMaxMs":7000,"filter":"properties.color = 'red'"},"style":"run","habits":["quick","keeps-dying","keeps-dying","long"]},"concurrency":10,"prefetchCount":5}},{"kind":"send","afterMs":3005,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann","cy"],"color":"red"}}]}`,
    ),
  },
  {
    title: 'Crashes that other jobs have caused use up the retries of a job',
    check: 'letter-undeserved',
    detail: /after [1-9] failures .*a dead or blocked worker/,
    program: JSON.parse(
      `{"seed":105,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":2041,"args":{"tenant":"acme","variant":"Failover","worker":"worker8","service":{"subscription":"billing5","settings":{"type":"Failover","start":"earliest","deadLetters":{"maxRetries":1},"retryDelayMs":7000,"retryDelayMaxMs":7000},"style":"for-await","habits":["dies","quick","keeps-dying","dies","quick","keeps-dying"]}}},{"kind":"send","afterMs":150,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","cy","bob","bob","bob","cy"],"color":"blue"}}]}`,
    ),
  },
  {
    title: 'A lost connection or the crash of a broker uses up a retry of a job',
    check: 'letter-undeserved',
    detail: /after [1-9] failures .*a fault/,
    program: JSON.parse(
      `{"seed":366,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy"],"color":"blue"}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","ann"],"color":"blue"}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"earliest","ackTimeoutMs":30000,"deadLetters":{"maxRetries":1}},"style":"run","habits":["quick","throws-late","quick","quick","quick","quick"]}}},{"kind":"kill-broker-at-write","afterMs":3012,"args":{"writesCount":3}}]}`,
    ),
  },
  {
    title: 'After a partition has moved, ackUpToHere leaves earlier messages of other partitions unacknowledged',
    check: 'consumer-backlog',
    detail: /(partitioned|scalable) topic, ackUpToHere.*a fault/,
    program: JSON.parse(
      `{"seed":596,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"partitioned","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":1012,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy","bob","ann","ann","ann","cy"],"color":"red"}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Failover","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Failover","start":"latest"},"style":"ack-up-to-here","habits":["slow","blocks","slow"]}}},{"kind":"unload","afterMs":1570,"args":{"tenant":"acme","number":0}}]}`,
    ),
  },
  {
    title: 'consumer.receive() without a timeoutMs returns undefined after 30 s',
    check: 'consumer-receive-waits',
    program: JSON.parse(
      `{"seed":8,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"consumer-rules","afterMs":21,"args":{"tenant":"beta","variant":"a receive waits"}}]}`,
    ),
  },
  {
    title: 'A retry holds back all keys when a thousand messages of its key wait',
    check: 'retry-holds-others',
    program: JSON.parse(
      `{"seed":12,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"big-backlog","afterMs":101,"args":{"tenant":"acme","variant":"a retry on Exclusive"}}]}`,
    ),
  },
  {
    title: 'More than 10,000 delayed messages stop an Exclusive or Failover consumer',
    check: 'delay-holds-others',
    detail: /^Failover with 11100/,
    program: JSON.parse(
      `{"seed":28,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"big-backlog","afterMs":3370,"args":{"tenant":"acme","variant":"very many delays on Failover"}}]}`,
    ),
  },
  {
    title: 'A refused unsubscribe() cuts the connection, so a job in progress goes to a second worker',
    check: 'consumer-key-at-once',
    alsoFails: ['job-twice-at-once', 'job-extended', 'job-extend-refusal', 'consumer-repeat', 'consumer-one-active'],
    detail: /a refused unsubscribe/,
    program: JSON.parse(
      `{"seed":1081,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":1302,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker5","service":{"subscription":"billing4","settings":{"type":"Key_Shared","start":"earliest","retryDelayMs":0,"filter":"properties.color = 'red'"},"style":"run","habits":["extends-late","extends-late","extends-long","extends-late"]}}},{"kind":"send","afterMs":35,"args":{"tenant":"acme","device":"acmeServer1","keys":["ann","bob"],"color":"red"}},{"kind":"consume","afterMs":1000,"args":{"tenant":"acme","variant":"Key_Shared","worker":"worker7","service":{"subscription":"billing4","settings":{"type":"Key_Shared","start":"earliest","retryDelayMs":0,"filter":"properties.color = 'red'"},"style":"run","habits":["extends-late","extends-late","extends-long","extends-late"]},"concurrency":10}},{"kind":"unsubscribe","afterMs":1526,"args":{"tenant":"acme","worker":"worker5","number":0}}]}`,
    ),
  },
  {
    title: 'A job that was granted more time goes to a second worker when its topic moves or its broker restarts',
    check: 'job-extended',
    detail: /a timeout.*a fault/,
    program: JSON.parse(
      `{"seed":318,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"work-queue","afterMs":3733,"args":{"tenant":"acme","variant":"receive","worker":"worker9","service":{"subscription":"billing5","settings":{"type":"Shared","start":"latest","ackTimeoutMs":1000,"deadLetters":{"maxRetries":2},"retryDelayMaxMs":7000},"style":"receive","habits":["extends","extends"]},"prefetchCount":0}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer2","keys":["bob","cy","bob","ann","bob","ann"],"color":"blue"}},{"kind":"trim","afterMs":54,"args":{"tenant":"acme","variant":"","durationMs":3000}},{"kind":"work-queue","afterMs":125,"args":{"tenant":"acme","variant":"receive","worker":"tab10","service":{"subscription":"billing5","settings":{"type":"Shared","start":"latest","ackTimeoutMs":1000,"deadLetters":{"maxRetries":2},"retryDelayMaxMs":7000},"style":"receive","habits":["extends","extends"]},"prefetchCount":0}}]}`,
    ),
  },
  {
    title: 'A job goes to a second worker within its ackTimeoutMs when its topic moves or its broker restarts',
    check: 'job-twice-at-once',
    detail: /^\w+ got \w+ while (?!it ).*a timeout.*a fault/,
    program: JSON.parse(
      `{"seed":112,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send-jobs","afterMs":50,"args":{"tenant":"acme","variant":"delayed","keys":["bob","ann"],"deliverAfterMs":3600000}},{"kind":"work-queue","afterMs":1101,"args":{"tenant":"acme","variant":"run","worker":"worker5","service":{"subscription":"billing1","settings":{"type":"Shared","ackTimeoutMs":2000,"retryDelayMs":7000},"style":"run","habits":["quick","extends-late","extends-late","quick","quick","quick"]},"concurrency":2,"prefetchCount":0,"isMultiplexed":false}},{"kind":"send","afterMs":20,"args":{"tenant":"acme","device":"acmeServer1","keys":["cy"],"color":"blue"}},{"kind":"kill-broker-at-write","afterMs":50,"args":{"writesCount":1}},{"kind":"send-jobs","afterMs":100,"args":{"tenant":"acme","variant":"delayed","keys":["cy","bob","ann","ann"],"deliverAfterMs":200}},{"kind":"send-jobs","afterMs":5,"args":{"tenant":"acme","variant":"now","keys":["bob"]}},{"kind":"work-queue","afterMs":400,"args":{"tenant":"beta","variant":"receive","worker":"worker7","service":{"subscription":"billing6","settings":{"type":"Shared","start":"earliest","ackTimeoutMs":2000,"retryDelayMaxMs":7000},"style":"receive","habits":["dies"]},"prefetchCount":0}},{"kind":"work-queue","afterMs":300,"args":{"tenant":"acme","variant":"run","worker":"worker8","service":{"subscription":"billing1","settings":{"type":"Shared","ackTimeoutMs":2000,"retryDelayMs":7000},"style":"run","habits":["quick","extends-late","extends-late","quick","quick","quick"]},"concurrency":10,"prefetchCount":0}}]}`,
    ),
  },
  {
    title: 'A move of the topic forgets the failures of a message, and its retry delay',
    check: 'redelivery-count',
    alsoFails: ['retry-early', 'retry-too-often'],
    detail: /a fault/,
    program: JSON.parse(
      `{"seed":224,"brokersCount":2,"latencyMaxMs":5,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Shared","start":"earliest","retryDelayMs":7000},"style":"run","habits":["final","final","final","extends-late","final"]}}},{"kind":"send","afterMs":0,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"blue"}},{"kind":"kill-broker","afterMs":1450,"args":{"number":1,"durationMs":500}}]}`,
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
    program: JSON.parse(
      `{"seed":46,"brokersCount":2,"latencyMaxMs":1,"shapes":{"acme":"scalable","beta":"plain"},"steps":[{"kind":"send","afterMs":656,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","bob"],"color":"red"}},{"kind":"consume","afterMs":3001,"args":{"tenant":"acme","variant":"Failover","worker":"worker6","service":{"subscription":"billing3","settings":{"type":"Failover","start":"earliest","deadLetters":{"maxRetries":1},"retryDelayMs":7000},"style":"run","habits":["quick","long","long","dies"]},"prefetchCount":2}},{"kind":"consume","afterMs":187,"args":{"tenant":"acme","variant":"Failover","worker":"worker10","service":{"subscription":"billing3","settings":{"type":"Failover","start":"earliest","deadLetters":{"maxRetries":1},"retryDelayMs":7000},"style":"run","habits":["quick","long","long","dies"]}}}]}`,
    ),
  },
  {
    title: 'A message that fails after its timeout lets later ones of its key pass',
    check: 'consumer-key-order',
    detail: /again \(.*a timeout, a busy/,
    program: JSON.parse(
      `{"seed":330,"brokersCount":3,"latencyMaxMs":1,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":109,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"blue"}},{"kind":"send","afterMs":5,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","cy"],"color":"red"}},{"kind":"consume","afterMs":0,"args":{"tenant":"acme","variant":"Exclusive","worker":"tab7","service":{"subscription":"billing6","settings":{"type":"Exclusive","ackTimeoutMs":2000,"deadLetters":{"maxRetries":3}},"style":"run","habits":["extends-late","quick","quick","final","extends-late","extends-late"]},"concurrency":2}}]}`,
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
    program: JSON.parse(
      `{"seed":95,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"metadataLagMaxMs":0,"steps":[{"kind":"send","afterMs":3006,"args":{"tenant":"acme","device":"acmeServer2","keys":["cy"],"color":"blue"}},{"kind":"send","afterMs":1,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","ann","bob","bob","cy","bob"],"color":"blue"}},{"kind":"consume","afterMs":100,"args":{"tenant":"acme","variant":"Failover","worker":"worker4","service":{"subscription":"billing3","settings":{"type":"Failover","start":"earliest","ackTimeoutMs":1000,"deadLetters":{"maxRetries":2},"retryDelayMs":0},"style":"run","habits":["quick","quick","quick","quick","extends"]}}}]}`,
    ),
  },
  {
    title: 'A second consumer gets an Exclusive subscription while the first one seeks',
    check: 'consumer-exclusive',
    detail: /seek/,
    kinds: [['seek']],
    program: JSON.parse(
      `{"seed":123,"brokersCount":2,"latencyMaxMs":40,"shapes":{"acme":"plain","beta":"plain"},"steps":[{"kind":"consume","afterMs":2,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"earliest","deadLetters":{"maxRetries":1},"retryDelayMaxMs":7000},"style":"run","habits":[]}}},{"kind":"send","afterMs":1000,"args":{"tenant":"acme","device":"acmeServer2","keys":["ann","cy","cy","bob","bob","ann"],"color":"red"}},{"kind":"seek","afterMs":300,"args":{"tenant":"acme","worker":"worker2","variant":"message","number":31}},{"kind":"consume","afterMs":20,"args":{"tenant":"acme","variant":"Exclusive","worker":"worker3","service":{"subscription":"billing1","settings":{"type":"Exclusive","start":"earliest","deadLetters":{"maxRetries":1},"retryDelayMaxMs":7000},"style":"run","habits":[]},"concurrency":4}}]}`,
    ),
  },
  {
    title: 'A consumer gets the event reset after a broker has failed, although nothing was recreated',
    check: 'consumer-false-notice',
    detail: /the event reset .*a fault/,
    program: JSON.parse(
      `{"seed":94,"brokersCount":3,"latencyMaxMs":1,"shapes":{"acme":"partitioned","beta":"partitioned"},"metadataLagMaxMs":100,"steps":[{"kind":"consume","afterMs":1000,"args":{"tenant":"acme","variant":"Shared","worker":"worker2","service":{"subscription":"billing1","settings":{"type":"Shared","start":"latest","retryDelayMaxMs":7000},"topics":"pattern","style":"receive","habits":["quick"]},"prefetchCount":1}},{"kind":"kill-broker","afterMs":0,"args":{"number":1,"durationMs":500}},{"kind":"send","afterMs":204,"args":{"tenant":"beta","device":"betaServer1","keys":["cy","bob"],"color":"blue"}},{"kind":"send","afterMs":300,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob"],"color":"red"}},{"kind":"kill-broker","afterMs":300,"args":{"number":2,"durationMs":500}},{"kind":"consume","afterMs":1000,"args":{"tenant":"acme","variant":"Shared","worker":"worker7","service":{"subscription":"billing1","settings":{"type":"Shared","start":"latest","retryDelayMaxMs":7000},"topics":"pattern","style":"receive","habits":["quick"]},"prefetchCount":1}},{"kind":"send","afterMs":10,"args":{"tenant":"acme","device":"acmeServer1","keys":["bob","cy"],"color":"blue"}},{"kind":"kill-broker","afterMs":100,"args":{"number":3,"durationMs":12000}}]}`,
    ),
  },
];
