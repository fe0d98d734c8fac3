import { spawnSync } from 'node:child_process';
import t from 'tap';
import { earlyOptimizationFlags } from './early-optimization.js';

t.test('this Node.js accepts its optimization flags, and newer versions get none', async (t) => {
  const { status, stderr } = spawnSync(process.execPath, [...earlyOptimizationFlags(), '-e', '0'], { encoding: 'utf8', timeout: 30_000 });
  t.same({ status, stderr }, { status: 0, stderr: '' });
  t.same(earlyOptimizationFlags(22), []);
});
