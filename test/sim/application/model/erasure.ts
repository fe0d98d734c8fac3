import type { World } from '../world.ts';

export interface ErasurePart {
  readonly name: string;
  readonly state: string;
  readonly detail?: string;
}

/** Follows the erasure that was requested last, for up to 90 s. Bookies in memory never report, and are left out. */
export async function erasureParts(world: World): Promise<ErasurePart[]> {
  const hasBookies = (world.program.storage ?? 'memory') !== 'memory';
  let parts: ErasurePart[] = [];
  for (let second = 0; second < 90 && (parts.length === 0 || parts.some(({ state }) => state === 'running')); second += 2) {
    await world.clock.sleep(2000);
    const erasure = (await world.persist(() => world.admin.call('GET', '/admin/v2/bookies/erasure'))) as { parts: ErasurePart[] };
    parts = erasure.parts.filter(({ name }) => hasBookies || !name.startsWith('bookie'));
  }
  world.note(`erasure: ${JSON.stringify(parts)}`);
  return parts;
}

/** A text as it is, in hexadecimal, and as the middle of Base64 at each of the three offsets. */
function encodingsOf(text: string): string[] {
  const bytes = Buffer.from(text);
  return [text, bytes.toString('hex'), ...[0, 1, 2].map((skipped) => bytes.subarray(skipped).toString('base64').slice(0, -4))];
}

/** Searches every file, object and value of the metadata. Returns lines such as `key-of-alice in b1:/data/journal/1`. */
export async function tracesOf(world: World, texts: readonly string[]): Promise<string[]> {
  const { storage, cluster } = world;
  const places = [...storage.files(), ...(cluster.bucket?.objects ?? []), ...(await storage.metadata())];
  return texts.flatMap((text) => {
    const encodings = encodingsOf(text);
    const found = places.filter(([name, bytes]) => encodings.some((one) => name.includes(one) || bytes.includes(one)));
    return found.map(([name]) => `${text} in ${name}`);
  });
}
