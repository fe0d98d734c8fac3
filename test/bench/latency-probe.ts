// A worker that publishes and reads a message every 20 ms, and reports the latencies when it gets a message.
import { setTimeout as pause } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { Client } from '@daybook/client';

const client = new Client(workerData);
const [reader, producer] = await Promise.all([client.reader('probe'), client.producer('probe')]);
const latenciesMs: number[] = [];
let isRunning = true;
parentPort?.once('message', () => {
  isRunning = false;
});
parentPort?.postMessage('ready');
while (isRunning) {
  const startMs = performance.now();
  await Promise.all([producer.send('x'), reader.receive()]);
  latenciesMs.push(performance.now() - startMs);
  await pause(20);
}
await client.close();
parentPort?.postMessage(latenciesMs);
