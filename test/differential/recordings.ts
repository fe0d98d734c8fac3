import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { root } from '../root.ts';
import { cacheFolder } from './interpreter.ts';
import type { Observation, Program } from './program.ts';

/** A program with Pulsar's observations. */
export interface Recording {
  program: Program;
  observations: Observation[];
  /** Two runs in a row agreed. */
  isConfirmed: boolean;
}

export type Sample = Record<string, Recording>;

const sampleFile = join(root, 'test/differential/fixtures/sample.json.gz');
const cacheFile = join(cacheFolder, 'pulsar.jsonl');

export function readSample(): Sample {
  return existsSync(sampleFile) ? (JSON.parse(gunzipSync(readFileSync(sampleFile)).toString()) as Sample) : {};
}

export function writeSample(sample: Sample): void {
  writeFileSync(sampleFile, gzipSync(JSON.stringify(sample), { level: 9 }));
}

/** Pulsar's results from earlier runs, so that testing another Daybook build costs only Daybook's side. */
export class RecordingCache {
  readonly #recordings = new Map<string, Recording>();

  constructor() {
    mkdirSync(cacheFolder, { recursive: true });
    const lines = existsSync(cacheFile) ? readFileSync(cacheFile, 'utf8').split('\n').slice(0, -1) : [];
    for (const recording of lines.map((line) => JSON.parse(line) as Recording)) this.#recordings.set(JSON.stringify(recording.program), recording);
  }

  get(program: Program): Recording | undefined {
    return this.#recordings.get(JSON.stringify(program));
  }

  add(recording: Recording): Recording {
    this.#recordings.set(JSON.stringify(recording.program), recording);
    appendFileSync(cacheFile, `${JSON.stringify(recording)}\n`);
    return recording;
  }
}
