import { topicPath } from '@daybook/client';
import { type ConsumeBenchOptions, onTopic, serverPids, subscription, withSubscription } from './bench-options.ts';
import { startConsuming } from './consuming.ts';
import { Latencies } from './latencies.ts';
import { failure, pause } from './phases.ts';
import { CpuMeter } from './process-cpu.ts';
import { Producing } from './producing.ts';
import { count, cpuText, tellProgress, tellResult } from './report.ts';

/** The first part of the backlog warms up and does not count. */
const warmUpShare = 0.1;

/** How many messages per second of a backlog consumers get that acknowledge each of them. */
export function benchConsume(topic: string | undefined, options: ConsumeBenchOptions): Promise<void> {
  return onTopic(topic, options, (name) => withSubscription(name, options, () => measure(name, options)));
}

async function measure(topic: string, options: ConsumeBenchOptions): Promise<void> {
  const { messages, size: messageBytes, queue: receiverQueueSize, url, token, type: subscriptionType, consumers: consumersCount, keys } = options;
  const path = topicPath(topic);
  tellProgress(`filling ${topic} with ${count(messages)} messages of ${messageBytes} bytes ...`);
  await fill(options, path);
  const pids = serverPids(options);
  const { promise: failed, fail: onFailure } = failure();
  const warmUp = Math.floor(messages * warmUpShare);
  let received = 0;
  let cpu = new CpuMeter(pids);
  let beganMs = performance.now();
  const { promise: all, resolve: done } = Promise.withResolvers<void>();
  const onMessage = (): void => {
    if (++received === warmUp) {
      cpu = new CpuMeter(pids);
      beganMs = performance.now();
    }
    if (received === messages) done();
  };
  const common = { url, token, topicPath: path, subscription, subscriptionType, receiverQueueSize, onMessage, onFailure };
  const consumers = await Promise.all(Array.from({ length: consumersCount }, () => startConsuming(common)));
  const isDone = all.then(() => true);
  for (let before = 0; !(await Promise.race([isDone, failed, pause(1_000).then(() => false)])); before = received) {
    tellProgress(`${count(received)} of ${count(messages)} received, ${count(received - before)} messages/s`);
  }
  const seconds = (performance.now() - beganMs) / 1000;
  const cpuEach = cpu.perOperation(messages - warmUp);
  for (const consumer of consumers) consumer.stop();
  const rate = (messages - warmUp) / seconds;
  const lines = [
    `${count(messages - warmUp)} messages of ${messageBytes} bytes received and acknowledged in ${seconds.toFixed(1)} s: ${count(rate)} messages/s`,
    cpuText(cpuEach, 'message'),
  ];
  const given = { topic, messageBytes, subscriptionType, consumersCount, keys, receiverQueueSize, messages: messages - warmUp };
  tellResult(lines, { bench: 'consume', ...given, seconds, messagesPerSecond: Math.round(rate), ...cpuEach }, options.json);
}

async function fill({ url, token, size: messageBytes, messages, keys }: ConsumeBenchOptions, path: string): Promise<void> {
  const { promise: failed, fail: onFailure } = failure();
  const latencies = new Latencies();
  const producer = await Producing.start({
    url,
    token,
    topicPath: path,
    messageBytes,
    unansweredMax: 1_000,
    framesMax: messages,
    keys,
    latencies,
    onFailure,
  });
  while (producer.answered < messages) await Promise.race([pause(50), failed]);
  await producer.stop();
}
