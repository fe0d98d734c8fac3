import t from 'tap';
import { offloadRoundTrip } from './offload-cases.js';

t.test('the filesystem driver: offloaded topics are read in every way, and deleted', (t) => t.resolves(offloadRoundTrip({ folder: t.testdir() })));
