import { useEffect, useRef } from 'react';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { duration } from './format.ts';

export interface Series {
  readonly label: string;
  /** A colour's name in theme.css. */
  readonly color: string;
}

interface ChartProps {
  title: string;
  series: readonly Series[];
  /** Seconds since 1970, then the values of each series. */
  data: uPlot.AlignedData;
  heightPx: number;
  format(value: number): string;
}

/** What is known of less time begins in the middle. */
const windowSMin = 60;

/** Lines over time, as wide as there is room. */
export function Chart({ title, series, data, heightPx, format }: ChartProps) {
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const latest = useRef(data);
  latest.current = data;
  const names = series.map(({ label: name, color }) => `${name}:${color}`).join();
  // The plot is made once and then only gets data; what it draws with is read when it draws.
  // biome-ignore lint/correctness/useExhaustiveDependencies: `names` stands for the series.
  useEffect(() => {
    const element = host.current as HTMLDivElement;
    const made = new uPlot(optionsOf({ series, format, heightPx, widthPx: element.clientWidth }), latest.current, element);
    plot.current = made;
    const redraw = () => made.redraw(false, true);
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: heightPx }));
    observer.observe(element);
    const systemTheme = matchMedia('(prefers-color-scheme: dark)');
    systemTheme.addEventListener('change', redraw);
    window.addEventListener('themechange', redraw);
    return () => {
      observer.disconnect();
      systemTheme.removeEventListener('change', redraw);
      window.removeEventListener('themechange', redraw);
      made.destroy();
    };
  }, [names, heightPx]);
  useEffect(() => plot.current?.setData(data), [data]);
  const spanMs = 1000 * ((data[0].at(-1) ?? 0) - (data[0][0] ?? 0));
  const now = series.map(({ label: name }, index) => `${name} ${format(Number(valuesOf(data[index + 1]).at(-1) ?? 0))}`).join(', ');
  return (
    <figure className="panel chart">
      <figcaption>
        <h2>{title}</h2>
        {series.map(({ label: name, color }) => (
          <span key={name} className={`legend ${color}`}>
            {name}
          </span>
        ))}
      </figcaption>
      <div ref={host} role="img" aria-label={`${title} over ${duration(spanMs)}. Now: ${now}`} />
    </figure>
  );
}

function optionsOf({ series, format, heightPx, widthPx }: Omit<ChartProps, 'title' | 'data'> & { widthPx: number }): uPlot.Options {
  const color = (name: string) => () => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
  const axis: uPlot.Axis = {
    stroke: color('muted'),
    font: '11px system-ui, sans-serif',
    grid: { stroke: color('line'), width: 1 },
    ticks: { show: false },
  };
  return {
    width: widthPx,
    height: heightPx,
    legend: { show: false },
    cursor: { show: false },
    padding: [8, 26, 0, 0],
    scales: {
      x: { range: ({ data: [times = []] }) => [Math.min(times[0] ?? 0, (times.at(-1) ?? 0) - windowSMin), times.at(-1) ?? 0] },
      y: { range: (_plot, _min, max) => [0, Math.max(max * 1.15, 4)] },
    },
    axes: [
      { ...axis, size: 24, gap: 7, space: 64, values: (_plot, splits, _axis, _space, stepS) => splits.map((atS) => clockText(atS, stepS)) },
      { ...axis, size: 52, gap: 6, space: 28, values: (_plot, splits) => splits.map(format) },
    ],
    series: [
      {},
      ...series.map(({ label, color: name }) => ({
        label,
        stroke: color(name),
        width: 2,
        points: { show: ({ data }: uPlot, index: number) => valuesOf(data[index]).length === 1 },
      })),
    ],
  };
}

/** Without the gaps. */
function valuesOf(column: ArrayLike<number | null | undefined> = []): number[] {
  return Array.from(column).filter((value) => typeof value === 'number');
}

function clockText(atS: number, stepS: number): string {
  return new Date(atS * 1000).toLocaleTimeString('en-GB', { hour: '2-digit', minute: '2-digit', ...(stepS < 60 && { second: '2-digit' }) });
}
