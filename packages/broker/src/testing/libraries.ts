import { loadCodec } from '../common/codecs/decompress.ts';

/** Loads what a broker otherwise loads on first use. That takes real time, in which virtual time would run on. */
export async function loadLibraries(): Promise<void> {
  const ofLedgers = [import('@daybook/ledger/internal'), import('@daybook/ledger/repair')];
  await Promise.all([import('fastify'), import('ajv'), import('jose'), import('re2js'), loadCodec('ZSTD'), ...ofLedgers]);
}
