// node test/object-storage/main.ts [GROUP ...]
// Runs the tests that need a real S3 server. Needs micromamba, to install MinIO.

import { backupCases } from './backup-cases.ts';
import { driverCases } from './driver-cases.ts';
import { offloadCases } from './offload-cases.ts';
import { type S3Cases, startS3Server } from './s3-server.ts';

const groups: Record<string, S3Cases> = {
  driver: driverCases,
  backup: backupCases,
  offload: offloadCases,
};

const wanted = process.argv.slice(2);
const total = { passed: 0, failed: 0 };
const server = await startS3Server();
for (const [group, cases] of Object.entries(groups)) {
  if (wanted.length > 0 && !wanted.includes(group)) continue;
  for (const [name, run] of Object.entries(cases)) {
    const beganMs = performance.now();
    try {
      await run(await server.createBucket(`case-${total.passed + total.failed}`), server);
      total.passed++;
      console.log(`ok     ${group}: ${name} (${((performance.now() - beganMs) / 1000).toFixed(1)} s)`);
    } catch (error) {
      total.failed++;
      console.log(`FAILED ${group}: ${name}\n`, error);
    }
  }
}
await server.stop();
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exit(total.failed === 0 && total.passed > 0 ? 0 : 1);
