import { type DefinedErrors, defineErrors } from '@daybook/runtime';

/** `internal`: the request is not at fault, so the error is logged, and the client gets 500 without its text. */
export type Status = 400 | 401 | 403 | 404 | 405 | 406 | 409 | 412 | 413 | 422 | 429 | 503 | 'internal';

export const statusOfCode: Map<string, Status> = new Map();

type RequestErrorTable = Record<string, DefinedErrors['table'][string] & { status: Status }>;

/** Defines errors that a request can meet, each with its HTTP status. */
export function defineRequestErrors<T extends RequestErrorTable>(area: string, table: T): ReturnType<typeof defineErrors<T>> {
  for (const [key, { status }] of Object.entries(table)) statusOfCode.set(`${area}_${key}`, status);
  return defineErrors(area, table);
}
