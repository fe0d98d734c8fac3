// Consumes a backlog on its own thread, so that it does not delay the latency measurement. Posts the messages per second.
import { once } from 'node:events';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { until } from '../cluster/processes.ts';
import { driverOf, waitMaxMs } from './load.ts';

const job = workerData as { httpUrl: string; serviceUrl: string; topic: string; total: number };
const port = parentPort as MessagePort;
await once(port, 'message');
let received = 0;
const consumer = await driverOf(job, job.topic).consumer(() => void received++);
const tookMs = await until('the backlog is drained', waitMaxMs, () => received >= job.total);
consumer.close();
port.postMessage((received * 1000) / tookMs);
