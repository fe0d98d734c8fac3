// Level: long, alone

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';

function obstacle() {
  if (process.getuid() !== 0 || spawnSync('nft', ['--version']).status !== 0) return 'needs root and nftables';
  const rules =
    'add table inet t; add chain inet t c { type filter hook output priority 0; }; add set inet t s { type inet_service; flags dynamic; }; add rule inet t c meta skgid 1 add @s { tcp sport }';
  return spawnSync('unshare', ['--net', 'nft', rules]).status !== 0 && 'the kernel refuses nftables in a new network namespace';
}

const program = fileURLToPath(new URL('network-faults.ts', import.meta.url));
t.spawn('unshare', ['--net', process.execPath, program], { skip: withoutZooKeeper || obstacle(), timeout: 500_000 }, 'silent partitions');
