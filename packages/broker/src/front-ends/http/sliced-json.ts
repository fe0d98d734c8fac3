import { stringifyJson } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { inSlices } from '@daybook/runtime/internal';
import { type Answer, jsonAnswer } from './answer.ts';

const stepLength = 64 * 1024;

/** For an object with long lists or maps as its members. */
export function largeAnswer({ clock }: { readonly clock: Clock }, owner: string, value: object): Promise<Answer> {
  return inSlices(clock, owner, slicedJsonAnswer(value, 2));
}

/** Like {@link jsonAnswer} for a large value, as a job for `inSlices`. Whatever is nested `depth` levels deep is written at once. */
export function* slicedJsonAnswer(value: unknown, depth: number): Generator<void, Answer> {
  const parts: Buffer[] = [];
  let text = '';
  for (const piece of piecesOf(value, depth)) {
    text += piece;
    if (text.length < stepLength) continue;
    parts.push(Buffer.from(text));
    text = '';
    yield;
  }
  return { ...jsonAnswer(null), body: parts.length === 0 ? text : Buffer.concat([...parts, Buffer.from(text)]) };
}

function* piecesOf(value: unknown, depth: number): Generator<string> {
  if (depth === 0 || typeof value !== 'object' || value === null) return yield stringifyJson(value);
  const isArray = Array.isArray(value);
  let separator = '';
  yield isArray ? '[' : '{';
  for (const [key, member] of isArray ? value.entries() : Object.entries(value)) {
    if (member === undefined && !isArray) continue;
    yield isArray ? separator : `${separator}${JSON.stringify(key)}:`;
    yield* piecesOf(member, depth - 1);
    separator = ',';
  }
  yield isArray ? ']' : '}';
}
