export { SimClock } from './clock.js';
export { SimDisk } from './disk.js';
export { type DiskOperation, noDiskFaults } from './disk-faults.js';
export { EventQueue, SimulationFailure } from './event-queue.js';
export { SimRandom } from './random.js';
