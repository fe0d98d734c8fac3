import type { Search } from '../../src/search.ts';
import { adminPath, call } from './rest.ts';

export interface Message {
  readonly messageId: string;
  /** `7:5`, or `7:5:2` in a batch. */
  readonly position: string;
  readonly partition?: number;
  /** Base64. */
  readonly payload: string;
  readonly size: number;
  /** The broker has sent only the beginning of the value. */
  readonly isTruncated?: boolean;
  /** Only on a topic that keeps track of dead letters. */
  readonly isPendingLetter?: boolean;
  readonly key?: string;
  readonly properties: Readonly<Record<string, string>>;
  readonly publishTime: string;
  readonly eventTime?: string;
  readonly schemaVersion?: number;
  /** The payload as its schema defines it, or why it cannot be decoded. */
  readonly decoded?: { readonly text?: string; readonly error?: string };
}

export interface Scan extends Search {
  readonly topic: string;
  /** Continues the search. */
  readonly cursor?: string | undefined;
}

export interface ScanPage<T = Message> {
  readonly messages: readonly T[];
  readonly stoppedBy: 'count' | 'scan-limit' | 'end';
  readonly cursor: string;
  readonly end: string;
  readonly scannedCount: number;
  readonly unreadableCount: number;
  readonly startsAfterDeleted?: boolean;
  readonly heldBy: readonly { topic: string; transaction?: string; position: string; entriesCount: number }[];
}

/** The most that the broker returns at once. */
export const pageLengthMax = 1000;

export function scan<T = Message>({ topic, from, ...rest }: Scan & { count: number; format?: 'export' }, signal: AbortSignal): Promise<ScanPage<T>> {
  const body = rest.cursor === undefined ? { ...rest, from } : rest;
  return call<ScanPage<T>>(adminPath(topic, 'scan'), { method: 'POST', body, signal });
}

export function bytesOf(payload: string): Uint8Array {
  return Uint8Array.from(atob(payload), (character) => character.charCodeAt(0));
}

/** Undefined for binary data. */
export function textOf({ payload, decoded }: Message): string | undefined {
  if (decoded?.text !== undefined) return decoded.text;
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytesOf(payload));
  } catch {
    return undefined;
  }
}
