import type { TopicStats } from '../../src/answers.ts';
import { useLive } from '../api/live.ts';
import { adminPath } from '../api/rest.ts';
import { rate } from '../ui/format.ts';
import { Panel } from '../ui/parts.tsx';
import { linkToTopic } from '../ui/route.ts';

interface Segment {
  readonly segmentId: number;
  readonly hashRange: { readonly start: number; readonly end: number };
  readonly state: 'ACTIVE' | 'SEALED';
  readonly parentIds: readonly number[];
  readonly createdAtMs: number;
}

const hashesCount = 65_536;
const hex = (hash: number): string => hash.toString(16).padStart(4, '0');

/** Whether a topic with partitions is a scalable one; undefined until that is known. */
export function useIsScalable(topic: string, isPartitioned: boolean): boolean | undefined {
  const { data } = useLive<{ segmentIds?: number[] }>(adminPath(topic, 'partitions'), isPartitioned);
  return data && data.segmentIds !== undefined;
}

/** Each segment spans its hash range, one row below its parents. */
export function Segments({ topic, byName }: { topic: string; byName: Record<string, TopicStats> }) {
  const { data } = useLive<{ segments: Record<string, Segment> }>(adminPath(topic).replace('/persistent/', '/scalable/'));
  const rowOf = new Map<number, number>();
  const rows: Segment[][] = [];
  for (const segment of Object.values(data?.segments ?? {})) {
    const { start, end } = segment.hashRange;
    let row = Math.max(-1, ...segment.parentIds.map((id) => rowOf.get(id) ?? -1)) + 1;
    // The partitions of a migrated topic all span the whole range.
    while (rows[row]?.some(({ hashRange }) => hashRange.start <= end && hashRange.end >= start)) row++;
    rowOf.set(segment.segmentId, row);
    rows[row] = [...(rows[row] ?? []), segment];
  }
  return (
    <Panel title="Segments">
      <div className="segments">
        {rows.map((row) => (
          <ul key={row[0]?.segmentId}>
            {row.map(({ segmentId, hashRange: { start, end }, state, parentIds, createdAtMs }) => {
              const name = `${topic}-partition-${segmentId}`;
              const load = state === 'ACTIVE' ? `${rate(byName[name]?.msgRateIn ?? 0)}/s` : 'sealed';
              const origin = parentIds.length === 0 ? '' : `, from ${parentIds.join(' and ')}`;
              const label = `Segment ${segmentId}: ${hex(start)} to ${hex(end)}, ${load}, created ${new Date(createdAtMs).toLocaleString()}${origin}`;
              const place = { left: `${(100 * start) / hashesCount}%`, width: `${(100 * (end + 1 - start)) / hashesCount}%` };
              return (
                <li key={segmentId} className={state.toLowerCase()} style={place}>
                  <a href={linkToTopic(name, 'storage')} title={label} aria-label={label}>
                    <b>{segmentId}</b> {load}
                  </a>
                </li>
              );
            })}
          </ul>
        ))}
      </div>
    </Panel>
  );
}
