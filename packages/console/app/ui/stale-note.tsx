import type { ReactElement } from 'react';
import { useStaleAgeMs } from '../api/live.ts';
import { duration } from './format.ts';

/** Says how old the page's data is while it cannot be refreshed. */
export function StaleNote(): ReactElement | null {
  const ageMs = useStaleAgeMs();
  if (ageMs === undefined) return null;
  return (
    <p className="note stale">
      <span role="status">This page cannot be refreshed.</span> Its data is up to {duration(Math.max(1000, ageMs))} old.
    </p>
  );
}
