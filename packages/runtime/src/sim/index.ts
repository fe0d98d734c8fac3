export { SimClock } from './clock.ts';
export { SimDisk } from './disk.ts';
export { type DiskOperation, noDiskFaults } from './disk-faults.ts';
export { EventQueue, SimulationFailure } from './event-queue.ts';
export { SimRandom } from './random.ts';
