import { useOffload } from '../api/queries.ts';
import { bytes } from '../ui/format.ts';
import { Stat } from '../ui/parts.tsx';

const statusWords = { NOT_RUN: 'idle', RUNNING: 'running', SUCCESS: 'finished', ERROR: 'failing' } as const;

/** The bytes in each storage tier, for a topic that uses tiered storage. */
export function Tiers({ topic }: { topic: string }) {
  const { data } = useOffload(topic);
  if (!data?.offloadedBytes && !data?.pendingBytes) return null;
  return (
    <dl className="stats tiers">
      <Stat label="On bookies" value={bytes(data.bookieBytes)} />
      <Stat label="Offloaded" value={bytes(data.offloadedBytes)} />
      <Stat label="To upload" value={bytes(data.pendingBytes)} />
      <Stat label="Offloading" value={statusWords[data.status]} {...(data.status === 'ERROR' && { tone: 'bad' })} />
    </dl>
  );
}
