import { count, duration, time } from '../ui/format.ts';
import { type Column, Panel, Stat, sentence, Table } from '../ui/parts.tsx';

interface Decision {
  atMs: number;
  from: number;
  to: number;
  reason: string;
}

export interface Scaling {
  mode: 'apply' | 'recommend';
  atMs: number;
  desired?: number;
  reason: string;
  obstacle?: { cause: string; remedy: string };
  daysUntilFull?: number;
  decisions: Decision[];
}

const columns: readonly Column<Decision>[] = [
  { name: 'Time', cell: ({ atMs }) => time(atMs) },
  { name: 'Bookies', cell: ({ from, to }) => `${from} to ${to}` },
  { name: 'Reason', cell: ({ reason }) => <span className="lines">{sentence(reason)}</span> },
];

export function Autoscaling({ mode, atMs, desired, reason, obstacle, daysUntilFull, decisions }: Scaling) {
  const days =
    daysUntilFull === undefined
      ? 'not growing'
      : daysUntilFull < 2
        ? duration(daysUntilFull * 86_400_000)
        : `${count(Math.floor(daysUntilFull))} days`;
  return (
    <Panel title={mode === 'apply' ? 'Autoscaling' : 'Autoscaling recommendations'}>
      <dl className="stats">
        <Stat label="Desired bookies" value={desired === undefined ? '–' : count(desired)} />
        <Stat label="Disks full in" value={desired === undefined ? '–' : days} />
      </dl>
      <p className="explanation">
        As of {time(atMs)}: {sentence(reason)}
      </p>
      {obstacle !== undefined && (
        <p className="note">{`${obstacle.cause === reason ? '' : sentence(obstacle.cause)} ${sentence(obstacle.remedy)}`}</p>
      )}
      <Table
        label="Scaling decisions"
        columns={columns}
        rows={decisions}
        keyOf={({ atMs }) => String(atMs)}
        empty="The count has not been changed yet."
      />
    </Panel>
  );
}
