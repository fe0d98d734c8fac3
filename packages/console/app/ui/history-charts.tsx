import { useMemo } from 'react';
import type { History } from '../../src/diagnosis.ts';
import { useHistory } from '../api/diagnosis.ts';
import { Chart } from './chart.tsx';
import { count, rate } from './format.ts';
import { Failure } from './parts.tsx';
import './history-charts.css';

const rateSeries = [
  { label: 'In', color: 'in' },
  { label: 'Out', color: 'out' },
];
const backlogSeries = [{ label: 'Messages', color: 'in' }];

/** The last hour of the cluster or of one topic, as the brokers recorded it. */
export function HistoryCharts({ topic, heightPx }: { topic?: string; heightPx: number }) {
  const { data, error } = useHistory(topic);
  const { rates, backlog } = useMemo(() => columnsOf(data), [data]);
  if (data === undefined && error !== null) return <Failure error={error} />;
  return (
    <div className="history">
      <Chart title="Messages per second" series={rateSeries} data={rates} heightPx={heightPx} format={rate} />
      <Chart title="Backlog" series={backlogSeries} data={backlog} heightPx={heightPx} format={count} />
      {data !== undefined && data.silent.length > 0 && <p className="muted">These charts lack the topics of {data.silent.join(', ')}.</p>}
    </div>
  );
}

/** Always with at least one time, because a chart without any draws no axes. */
function columnsOf(history: History | undefined): Record<'rates' | 'backlog', [number[], ...(number | null)[][]]> {
  const { atMs = Date.now(), stepMs = 0, rateIn = [], rateOut = [], backlog: recorded = [] } = history ?? {};
  const backlog = recorded.length === 0 ? [null] : recorded;
  const times = backlog.map((_, index) => (atMs - (backlog.length - 1 - index) * stepMs) / 1000);
  // The last step is unfinished, so its rates would look like a drop.
  return { rates: [times, [...rateIn.slice(0, -1), null], [...rateOut.slice(0, -1), null]], backlog: [times, backlog] };
}
