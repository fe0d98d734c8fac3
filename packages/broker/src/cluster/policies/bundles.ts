import { type TopicName, topicHash } from '@daybook/proto';
import { directoryErrors } from './errors.ts';

const hashesMax = 0xffff_ffff;
export const bundlesMax = 4096;
/** Load balancing splits a namespace into at most so many. */
export const automaticBundlesMax = 512;

/** What a namespace's policies say of its bundles: the parts of the hash space by which brokers share its topics. */
export interface Bundles {
  /** `0x00000000`, ..., `0xffffffff`; the last part includes its upper end. */
  readonly boundaries: readonly string[];
  readonly numBundles: number;
}

/** Boundaries that divide the hash space evenly. */
export function evenBundles(count: number): Bundles {
  return bundlesWith(Array.from({ length: count }, (_, i) => Math.floor(((hashesMax + 1) * i) / count)));
}

/** The bundles of a namespace, by its policies. */
export function bundlesOf(policies: Readonly<Record<string, unknown>> | undefined, countOtherwise: number): Bundles {
  const { boundaries, numBundles } = (policies?.bundles ?? {}) as Partial<Bundles>;
  if (Array.isArray(boundaries) && boundaries.length > 1) return { boundaries, numBundles: boundaries.length - 1 };
  return evenBundles(Number.isInteger(numBundles) && Number(numBundles) > 0 ? Number(numBundles) : countOtherwise);
}

/** The name of the bundle that a topic falls into, `0x40000000_0x80000000`. */
export function bundleOf(name: TopicName, { boundaries, numBundles }: Bundles): string {
  const hash = topicHash(name);
  let low = 0;
  // The last boundary that is not above the hash.
  for (let high = numBundles - 1; low < high;) {
    const middle = Math.ceil((low + high) / 2);
    if (Number(boundaries[middle]) <= hash) low = middle;
    else high = middle - 1;
  }
  return `${boundaries[low]}_${boundaries[low + 1]}`;
}

/** The names of all bundles. */
export function bundleRanges({ boundaries }: Bundles): string[] {
  return boundaries.slice(1).map((upper, index) => `${boundaries[index]}_${upper}`);
}

/** Refuses what is no bundle of this namespace, in Pulsar's words: `DIRECTORY_INVALID`. */
export function checkBundle(range: string, namespaceName: string, { boundaries }: Bundles): void {
  const [, lower, upper] = /^(0x[0-9a-f]{8})_(0x[0-9a-f]{8})$/i.exec(range) ?? [];
  if (lower === undefined) throw directoryErrors.INVALID(`Invalid bundle range: ${range}`);
  const place = boundaries.indexOf(lower.toLowerCase());
  const next = boundaries[place + 1];
  if (place < 0 || next === undefined) throw directoryErrors.INVALID(`Invalid lower boundary for bundle ${namespaceName}/${range}`);
  if (next === upper?.toLowerCase()) return;
  throw directoryErrors.INVALID(
    `Invalid upper boundary for bundle ${namespaceName}/${range}. Expected upper boundary of ${namespaceName}/${lower}_${next}`,
  );
}

/** The same with one bundle in parts that begin at these hashes; those outside of it say nothing. */
export function splitBundle({ boundaries }: Bundles, range: string, at: readonly number[]): Bundles {
  const [lower = 0, upper = 0] = range.split('_').map(Number);
  const inside = at.filter((hash) => hash > lower && hash < upper);
  const starts = new Set([...boundaries.slice(0, -1).map(Number), ...inside]);
  if (starts.size > bundlesMax) throw directoryErrors.INVALID(`a namespace has at most ${bundlesMax} bundles`);
  return bundlesWith([...starts].sort((a, b) => a - b));
}

function bundlesWith(starts: readonly number[]): Bundles {
  return { boundaries: [...starts, hashesMax].map((hash) => `0x${hash.toString(16).padStart(8, '0')}`), numBundles: starts.length };
}
