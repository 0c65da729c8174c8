import 'uplot/dist/uPlot.min.css';
import '../styles/chart.css';
import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import UPlot from 'uplot';
import { formatTime } from '../format.js';
import { useStore } from '../shell/store.js';
import { theme } from '../shell/theme.js';
import { useHeight, useWidth } from './parts.js';

export interface Series {
  readonly label: string;
  /** The colour: `--series-1` to `--series-4`, or another token of styles/tokens.css. */
  readonly color: `--${string}`;
  /** One value per time; null leaves a gap. */
  readonly values: readonly (number | null)[];
}

export interface ChartProps {
  /** The chart's name for screen readers, which read the current values from its legend. */
  readonly label: string;
  /** Unix milliseconds, ascending. */
  readonly timesMs: readonly number[];
  /** Up to four series. Their number and colours must not change. */
  readonly series: readonly Series[];
  readonly format: (value: number | null) => string;
  /** The least height of the plot in pixels. The plot grows if its parent stretches the chart. */
  readonly height?: number;
  /** The text over a chart whose values are all null or zero. */
  readonly emptyText?: string;
}

/** The dash pattern of each series, which tells them apart without colour. */
const DASHES: readonly (readonly number[])[] = [[], [7, 4], [2, 3], [9, 3, 2, 3]];
/** The shortest span of the time axis, so that the first points do not fill the chart. It extends into the future, not into an unmeasured past. */
const SPAN_MS_MIN = 60_000;

/** A line chart over time. Its legend shows the latest values, or those under the pointer. */
export function Chart({ emptyText, format, height: heightMin = 150, label, series, timesMs }: ChartProps): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  const width = useWidth(frame);
  const height = useHeight(frame);
  const scheme = useStore(theme);
  const data = [timesMs, ...series.map(({ values }) => values)] as unknown as UPlot.AlignedData;
  useLayoutEffect(() => {
    if (frame.current === null || width === 0) return undefined;
    const created = new UPlot({ ...optionsOf(series, format, setPointed), width, height }, data, frame.current);
    plot.current = created;
    return () => created.destroy();
  }, [width, height, scheme]);
  useLayoutEffect(() => plot.current?.setData(data), [timesMs.at(-1), timesMs.length]);
  const isEmpty = series.every(({ values }) => values.every((value) => (value ?? 0) === 0));
  const shown = pointed ?? timesMs.length - 1;
  return (
    <figure class="chart" aria-label={label}>
      <figcaption class="chart-legend">
        {series.map(({ color, label: name, values }, at) => (
          <span key={name}>
            <svg width="20" height="8" aria-hidden="true">
              <path
                d="M0 4h20"
                style={{ stroke: `var(${color})` }}
                stroke-width="2"
                stroke-dasharray={DASHES[at]?.join(' ')}
              />
            </svg>
            {name} <b>{format(values[shown] ?? null)}</b>
          </span>
        ))}
        {pointed !== null && <span>at {formatTime(timesMs[pointed] ?? 0)}</span>}
      </figcaption>
      <div ref={frame} class="chart-plot" style={{ minHeight: `${heightMin}px` }} aria-hidden="true" />
      {isEmpty && emptyText !== undefined && <p class="chart-empty">{emptyText}</p>}
    </figure>
  );
}

function optionsOf(
  series: readonly Series[],
  format: ChartProps['format'],
  onPoint: (index: number | null) => void,
): Omit<UPlot.Options, 'width' | 'height'> {
  const style = getComputedStyle(document.documentElement);
  const token = (name: string): string => style.getPropertyValue(name).trim();
  const axis = { stroke: token('--text-muted'), font: `11px ${token('--font')}`, ticks: { show: false } };
  return {
    ms: 1,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
    scales: {
      x: { range: ({ data: [times] }) => timeRange(times[0] ?? 0, times[times.length - 1] ?? 0) },
      y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 72,
        grid: { show: false },
        values: (_plot, times) => times.map((ms) => formatTime(Math.round(ms / 1000) * 1000)),
      },
      {
        ...axis,
        size: 54,
        space: 32,
        grid: { stroke: token('--border'), width: 1 },
        values: (_plot, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      ...series.map(({ color }, at) => ({
        stroke: token(color),
        width: 1.75,
        dash: (DASHES[at] ?? []).map((length) => length * devicePixelRatio),
        points: { show: false, size: 4, fill: token(color), filter: isolatedPoints },
        ...(at === 0 && { fill: `${token(color)}1a` }),
      })),
    ],
  };
}

/** The indexes of values between two gaps, which no line would show. */
function isolatedPoints({ data }: UPlot, series: number): number[] {
  const values = Array.from<number | null | undefined>(data[series] ?? []);
  const isGap = (at: number): boolean => (values[at] ?? null) === null;
  return [...values.keys()].filter((at) => !isGap(at) && isGap(at - 1) && isGap(at + 1));
}

function timeRange(firstMs: number, lastMs: number): [number, number] {
  return [firstMs, Math.max(lastMs, firstMs + SPAN_MS_MIN)];
}
