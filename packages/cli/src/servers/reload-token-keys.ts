import type { Broker, BrokerConfig } from '@daybook/broker';
import { type MatchingKeys, readMatchingKeys } from '../members/broker-keys.ts';
import type { NodeParts } from '../members/node-parts.ts';

const readEveryMs = 1000;

interface ReloadOptions extends Pick<NodeParts, 'clock' | 'logger'> {
  /** With its file patterns. */
  readonly config: BrokerConfig;
  /** With the keys that the broker has started with. */
  readonly started: BrokerConfig;
  readonly gate: Broker['gate'];
}

type Found = readonly [secret: MatchingKeys | undefined, publicKeys: MatchingKeys | undefined] | Error;

/** Keeps a broker's token keys in step with the files that their patterns match. Returns the function that stops it. */
export function reloadTokenKeys({ config, started, gate, clock, logger }: ReloadOptions): () => void {
  const read = (): Found => {
    try {
      return [readMatchingKeys(config, 'tokenSecretKey'), readMatchingKeys(config, 'tokenPublicKey')];
    } catch (error) {
      return error as Error;
    }
  };
  const apply = (found: Found): void => {
    try {
      if (found instanceof Error) throw found;
      const tokenSecretKey = found[0]?.keys ?? started.tokenSecretKey;
      const tokenPublicKey = found[1]?.keys ?? started.tokenPublicKey;
      gate.replaceTokenKeys?.({ ...started, tokenSecretKey, tokenPublicKey });
      logger.info({ files: found.flatMap((one) => one?.files ?? []).join(',') }, 'token keys loaded');
    } catch (error) {
      logger.warn({ reason: (error as Error).message }, 'the changed token key files cannot be used: keeping the old keys');
    }
  };
  const first = read();
  if (!config.authenticationEnabled || (!(first instanceof Error) && first.every((one) => one === undefined))) return () => undefined;
  let previous = textOf(first);
  let applied: string | undefined;
  const check = (): void => {
    const found = read();
    const text = textOf(found);
    // Files change one at a time, so a single reading may lack a key that is only being renamed.
    if (text === previous && text !== applied) {
      applied = text;
      apply(found);
    }
    previous = text;
    timer = clock.after(readEveryMs, check);
  };
  let timer = clock.after(readEveryMs, check);
  return () => timer.cancel();
}

function textOf(found: Found): string {
  return found instanceof Error ? found.message : JSON.stringify(found);
}
