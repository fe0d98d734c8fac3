import { topicPath } from '@daybook/client';
import { onTopic, type ProduceBenchOptions, serverPids } from './bench-options.ts';
import { Latencies } from './latencies.ts';
import { failure, runPhases } from './phases.ts';
import { Producing } from './producing.ts';
import { count, cpuText, latencyText, tellProgress, tellResult } from './report.ts';

/** How many messages per second get their acknowledgement when a fixed number is always under way. */
export function benchProduce(topic: string | undefined, options: ProduceBenchOptions): Promise<void> {
  return onTopic(topic, options, (name) => measure(name, options));
}

async function measure(topic: string, options: ProduceBenchOptions): Promise<void> {
  const { url, token, size: messageBytes, outstanding, sockets: socketsCount, batch } = options;
  const unansweredMax = Math.max(1, Math.round(outstanding / batch));
  tellProgress(
    `producing to ${topic}: ${messageBytes} bytes per message, ${socketsCount} socket(s) with ${unansweredMax * batch} in flight each${batch > 1 ? `, ${batch} in a frame` : ''}`,
  );
  const pids = serverPids(options);
  const latencies = new Latencies();
  const { promise: failed, fail: onFailure } = failure();
  const common = { url, token, topicPath: topicPath(topic), messageBytes, unansweredMax, batch, latencies, onFailure };
  const sockets = await Promise.all(Array.from({ length: socketsCount }, () => Producing.start(common)));
  const { seconds, done, cpuEach } = await runPhases({
    warmUpSeconds: options.warmUp,
    seconds: options.seconds,
    unit: 'messages',
    failed,
    done: () => sockets.reduce((sum, socket) => sum + socket.answered, 0),
    latencies: [latencies],
    pids,
  });
  const latency = latencies.summary();
  await Promise.race([Promise.all(sockets.map((socket) => socket.stop())), failed]);
  const rate = done / seconds;
  const lines = [
    `${count(done)} messages of ${messageBytes} bytes acknowledged in ${seconds.toFixed(1)} s: ${count(rate)} messages/s, ${((rate * messageBytes) / 1024 / 1024).toFixed(1)} MiB/s`,
    `publish latency: ${latencyText(latency)}`,
    cpuText(cpuEach, 'message'),
  ];
  const given = { topic, messageBytes, socketsCount, unansweredMax: unansweredMax * batch, batch };
  tellResult(lines, { bench: 'produce', ...given, messages: done, seconds, messagesPerSecond: Math.round(rate), latency, ...cpuEach }, options.json);
}
