type Fields = Readonly<Record<string, unknown>>;

/** A field of a tenant's or namespace's record: when its forced deletion began. Nothing can be created in it from then on. Persisted. */
export const deletionMarkKey = 'deletionStartedMs';

export function isBeingDeleted(record: Fields | undefined): boolean {
  return record?.[deletionMarkKey] !== undefined;
}
