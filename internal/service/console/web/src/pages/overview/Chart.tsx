import { useEffect, useRef, useState, type ReactNode } from 'react';
import UPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { time } from '../../lib/format';
import { Amount } from '../../ui/Text';

/** The properties of a Chart. */
export interface ChartProps {
  title: string;
  /** In seconds since 1970. */
  times: number[];
  /** Null is a gap. */
  values: (number | null)[];
  format: (value: number | null | undefined) => string;
  /** The steps of the axis, if they are not decimal. */
  steps?: number[];
}

const height = 140;
const minSpanSeconds = 60;

/** A canvas cannot use CSS variables, so this asks the browser what one is now. */
function colour(element: HTMLElement, variable: string): () => string {
  return () => {
    element.style.outlineColor = `var(${variable})`;
    return getComputedStyle(element).outlineColor;
  };
}

/** Returns the index of the one value that gets a dot, so that even a single sample can be seen. */
function latest({ data: [times] }: UPlot): number[] {
  return [times.length - 1];
}

function span(first: number, last: number): [number, number] {
  return [Math.min(first, last - minSpanSeconds), last];
}

function options(element: HTMLElement, { format, steps }: Pick<ChartProps, 'format' | 'steps'>, onCursor: (index: number | null) => void): UPlot.Options {
  const axis: UPlot.Axis = { stroke: colour(element, '--muted'), font: '12px "IBM Plex Sans", sans-serif', ticks: { show: false } };
  return {
    width: element.clientWidth,
    height,
    padding: [8, 28, 0, 0],
    legend: { show: false },
    cursor: { y: false, sync: { key: 'overview' }, drag: { x: false }, points: { show: false } },
    scales: {
      x: { range: ({ data: [times] }) => span(times[0] ?? 0, times[times.length - 1] ?? 0) },
      y: { range: (_, __, max) => [0, Math.max(max * 1.15 || 0, 4)] },
    },
    series: [{}, { stroke: colour(element, '--accent'), width: 1.5, points: { show: true, size: 5, fill: colour(element, '--accent'), filter: latest } }],
    axes: [
      { ...axis, size: 24, space: 80, grid: { show: false }, values: (_, ticks) => ticks.map((tick) => time(tick * 1000).slice(11, 19)) },
      { ...axis, size: 64, space: 32, incrs: steps, grid: { stroke: colour(element, '--line'), width: 1 }, values: (_, ticks) => ticks.map(format) },
    ],
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)] },
  };
}

/** A line from zero with its latest value, or the one under the cursor, which all charts share. */
export function Chart({ title, times, values, format, steps }: ChartProps): ReactNode {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const [cursor, setCursor] = useState<number | null>(null);
  useEffect(() => {
    const target = element.current;
    if (!target) return;
    const created = new UPlot(options(target, { format, steps }, setCursor), [[], []], target);
    plot.current = created;
    const resized = new ResizeObserver(() => created.setSize({ width: target.clientWidth, height }));
    resized.observe(target);
    const redraw = (): void => created.redraw(false);
    const themed = new MutationObserver(redraw);
    themed.observe(document.documentElement, { attributes: true });
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    scheme.addEventListener('change', redraw);
    return () => {
      resized.disconnect();
      themed.disconnect();
      scheme.removeEventListener('change', redraw);
      created.destroy();
    };
  }, [format, steps]);
  useEffect(() => plot.current?.setData([times, values]), [times, values]);
  return (
    <figure className="card chart" aria-label={title} data-points={times.length}>
      <figcaption>
        <span className="muted">{title}</span>
        <strong>
          {values.length === 1 && values[0] === null ? <span className="muted">Measuring…</span> : <Amount text={format(values.at(cursor ?? -1))} />}
        </strong>
      </figcaption>
      <div ref={element} aria-hidden />
    </figure>
  );
}
