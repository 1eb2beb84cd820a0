import dagre from '@dagrejs/dagre';
import { useMemo, type ReactNode } from 'react';
import { rate, timeToSecond } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import type { Details, Topology, TopologyNode } from './api';
import './streams.css';

interface Point {
  x: number;
  y: number;
}

const compact = new Intl.NumberFormat('en-US', { notation: 'compact' });
const height = 48;
const maxCharacters = 34;
/** The width of a character of the monospaced font. */
const characterWidth = 7.8;

/** Returns a name that fits into a box. Generated names differ at their ends, so the middle is left out. */
function labelOf({ name }: TopologyNode): string {
  const characters = [...oneLine(name)];
  return characters.length <= maxCharacters ? characters.join('') : `${characters.slice(0, 11).join('')}…${characters.slice(12 - maxCharacters).join('')}`;
}

function widthOf(node: TopologyNode): number {
  return Math.max(labelOf(node).length * characterWidth + 24, node.kind === 'processor' ? 176 : 248);
}

function layOut({ nodes, edges }: Topology): { width: number; height: number; centres: Point[]; paths: Point[][] } {
  const graph = new dagre.graphlib.Graph();
  const size = { rankdir: 'TB', nodesep: 24, ranksep: 24, marginx: 24, marginy: 24, width: 0, height: 0 };
  graph.setGraph(size);
  nodes.forEach((node, i) => graph.setNode(String(i), { width: widthOf(node), height }));
  for (const { from, to } of edges) graph.setEdge(String(from), String(to), {});
  dagre.layout(graph);
  return {
    width: size.width,
    height: size.height,
    centres: nodes.map((_, i) => graph.node(String(i)) as Point),
    paths: edges.map(({ from, to }) => (graph.edge(String(from), String(to)) as { points: Point[] }).points),
  };
}

/** Returns what is known of a node: a topic's rate and lag, or a store's clock and late records. */
function factsOf(node: TopologyNode, { inputs, topics, clocks }: Details): (string | false | undefined)[] {
  if (node.kind === 'topic') {
    const perSecond = topics.find(({ name }) => name === node.name)?.records_per_second;
    const input = inputs.find(({ topic }) => topic === node.name);
    return [typeof perSecond === 'number' && rate(perSecond), input && `lag ${compact.format(Number(input.lag))}`];
  }
  if (node.kind === 'store') {
    const clock = clocks?.find(({ name }) => name === node.name);
    const late = Number(clock?.late_records);
    return [!!clock?.slowest_time && timeToSecond(clock.slowest_time), late > 0 && `${compact.format(late)} late`];
  }
  return [node.kind === 'processor' && node.subtopology !== '' && `subtopology ${oneLine(node.subtopology)}`];
}

function Box({ node, centre, details }: { node: TopologyNode; centre: Point; details: Details }): ReactNode {
  const width = widthOf(node);
  const caption = [node.kind === 'processor' ? 'operator' : node.kind, ...factsOf(node, details)].filter(Boolean);
  const box = (
    <g className={node.kind} transform={`translate(${centre.x - width / 2} ${centre.y - height / 2})`}>
      <title>{oneLine(node.name)}</title>
      <rect width={width} height={height} rx={6} />
      <text x={12} y={19} className="kind">{caption.join(' · ')}</text>
      <text x={12} y={37} className="mono">{labelOf(node)}</text>
    </g>
  );
  return node.kind === 'topic' ? <Link to={href(['topics', node.name])}>{box}</Link> : box;
}

/** Draws a topology from top to bottom. Topics are links. */
export default function Graph({ details }: { details: Details }): ReactNode {
  const topology = details.graph;
  const layout = useMemo(() => layOut(topology), [topology]);
  return (
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- the keyboard must be able to scroll it
    <figure className="card topology" aria-label="Topology" tabIndex={0}>
      <svg width={layout.width} height={layout.height}>
        <marker id="arrow" viewBox="0 0 8 8" refX={8} refY={4} markerWidth={8} markerHeight={8} markerUnits="userSpaceOnUse" orient="auto">
          <path d="M0 0L8 4L0 8z" />
        </marker>
        {topology.edges.map(({ from, to }, i) => (
          <polyline key={`${from} ${to}`} points={layout.paths[i]?.map(({ x, y }) => `${x},${y}`).join(' ')}
            {...(topology.nodes[to]?.kind === 'store' ? { strokeDasharray: '4 4' } : { markerEnd: 'url(#arrow)' })} />
        ))}
        {topology.nodes.map((node, i) => (
          <Box key={`${node.kind} ${node.name}`} node={node} centre={layout.centres[i] ?? { x: 0, y: 0 }}
            details={details} />
        ))}
      </svg>
    </figure>
  );
}
