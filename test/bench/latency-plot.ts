import { figure, quantile } from './section.js';

const colors = ['#0072b2', '#d55e00', '#009e73'];
const dashes = ['none', '8 4', '2 3'];
const percentiles = ['0', '90', '99', '99.9', '99.99'];
const [left, right, top, bottom] = [80, 610, 40, 280];

/** Latency by percentile as SVG. Both axes are logarithmic. */
export function latencyPlot(series: readonly { name: string; sorted: Float64Array }[]): string {
  const ninesMax = percentiles.length - 1;
  const powerMin = -1;
  const powerMax = Math.ceil(Math.log10(Math.max(10, ...series.map(({ sorted }) => quantile(sorted, 1)))));
  const x = (nines: number): number => Math.round(left + ((right - left) * nines) / ninesMax);
  const y = (ms: number): number => Math.round(bottom - ((bottom - top) * Math.max(0, Math.log10(ms) - powerMin)) / (powerMax - powerMin));
  const parts = percentiles.map(
    (label, nines) =>
      `<path d="M${x(nines)} ${top}V${bottom}" stroke="#ddd"/><text x="${x(nines)}" y="${bottom + 20}" text-anchor="middle">p${label}</text>`,
  );
  for (let power = powerMin; power <= powerMax; power++) {
    const ms = 10 ** power;
    parts.push(
      `<path d="M${left} ${y(ms)}H${right}" stroke="#ddd"/><text x="${left - 8}" y="${y(ms) + 4}" text-anchor="end">${figure(ms)} ms</text>`,
    );
  }
  for (const [index, { name, sorted }] of series.entries()) {
    const points = Array.from({ length: ninesMax * 20 + 1 }, (_, step) => `${x(step / 20)},${y(quantile(sorted, 1 - 10 ** (-step / 20)))}`);
    const stroke = `fill="none" stroke="${colors[index]}" stroke-width="2" stroke-dasharray="${dashes[index]}"`;
    const legend = left + index * 130;
    parts.push(
      `<polyline points="${points.join(' ')}" ${stroke}/>`,
      `<path d="M${legend} 20h30" ${stroke}/><text x="${legend + 36}" y="24">${name}</text>`,
    );
  }
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 640 315" font-family="sans-serif" font-size="13">
<title>Receipt latency by percentile</title>
<rect width="640" height="315" fill="#fff"/>
${parts.join('\n')}
</svg>
`;
}
