/**
 * V8 flags that optimize hot functions sooner. By default, those that run once per commit or flush stay unoptimized for tens of seconds
 * of full load. The flags belong to the V8 of Node.js 20; newer versions have a different tiering mechanism.
 */
export function earlyOptimizationFlags(nodeMajor: number = Number.parseInt(process.versions.node, 10)): readonly string[] {
  return nodeMajor === 20 ? ['--interrupt-budget=16000', '--ticks-before-optimization=1', '--bytecode-size-allowance-per-tick=100000'] : [];
}
