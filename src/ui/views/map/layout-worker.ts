// Lays out the map in a worker, since a large one takes seconds.
import { Graph, layout } from '@dagrejs/dagre';
import { groupBy } from '../../../base/group-by.ts';
import { type Layout, type LayoutRequest, nodeSize, type Point } from './layout-types.ts';

type Shape = Pick<Layout['edges'][number], 'label' | 'path'>;

const lanesMax = 3;
const arrowWidth = 9;
const laneWidth = 72;
const laneHeight = 13;

function layOut(edges: LayoutRequest): Layout {
  // The library writes its results into these objects.
  const size = {
    rankdir: 'LR',
    nodesep: 10,
    edgesep: 4,
    ranksep: 180,
    marginx: 20,
    marginy: 24,
    width: 0,
    height: 0,
  } as const;
  const nodes = new Map(
    edges.flatMap(({ from, to }) => [from, to]).map((name) => [name, { name, x: 0, y: 0, ...nodeSize }]),
  );
  const routes = edges.map((edge) => ({ points: [] as Point[], ...edge }));
  const graph = new Graph().setGraph(size);
  for (const [name, node] of nodes) graph.setNode(name, node);
  for (const route of routes) if (route.from !== route.to) graph.setEdge(route.from, route.to, route);
  layout(graph);
  const centreOf = (name: string): Point => nodes.get(name) ?? { x: 0, y: 0 };
  return {
    width: size.width,
    height: size.height,
    nodes: [...nodes.values()].sort((a, b) => a.x - b.x || a.y - b.y),
    edges: [...groupBy(routes, ({ to }) => to)].flatMap(([to, incoming]) => {
      const loops = incoming.filter(({ from }) => from === to).map(() => ({ from: to, to, ...loopAt(centreOf(to)) }));
      const others = incoming
        .filter(({ from }) => from !== to)
        // Every second point is in a column of nodes. The others would only add bends.
        .map(({ from, points }) => ({
          from,
          via: [centreOf(from), ...points.slice(1, -1).filter((_, i) => i % 2 === 1)],
        }))
        .sort((a, b) => (a.via.at(-1)?.y ?? 0) - (b.via.at(-1)?.y ?? 0));
      const laneOf = (i: number): number | undefined =>
        others.length > lanesMax ? undefined : i - (others.length - 1) / 2;
      return [...loops, ...others.map(({ from, via }, i) => ({ from, to, ...curve(via, centreOf(to), laneOf(i)) }))];
    }),
  };
}

/**
 * An edge from side to side, which passes other columns horizontally.
 *
 * @param lane Its straight end with the label, counted from the middle. Undefined: the label is on its last bend.
 */
function curve([from, ...via]: readonly Point[], to: Point, lane: number | undefined): Shape {
  const { x: fromX, y: fromY } = from ?? to;
  const sign = Math.sign(to.x - fromX);
  const half = (sign * nodeSize.width) / 2;
  const start = { x: fromX + half, y: fromY };
  // An edge that points back must not hide one that points forward.
  const end = { x: to.x - half, y: to.y + (sign < 0 ? laneHeight : (lane ?? 0) * laneHeight) };
  const passes = via.flatMap(({ x, y }) => [-half, half].map((offset) => ({ x: x + offset, y })));
  const straight = lane === undefined ? [] : [{ x: end.x - sign * laneWidth, y: end.y }];
  let last = start;
  let path = `M${start.x},${start.y}`;
  for (const next of [...passes, ...straight, end]) {
    const middle = (last.x + next.x) / 2;
    path += `C${middle},${last.y} ${middle},${next.y} ${next.x},${next.y}`;
    last = next;
  }
  const before = straight[0] ?? passes.at(-1) ?? start;
  return { label: { x: (before.x + end.x) / 2 - sign * arrowWidth, y: (before.y + end.y) / 2 }, path };
}

function loopAt({ x, y }: Point): Shape {
  const right = x + nodeSize.width / 2;
  return { label: { x: right, y: y - 22 }, path: `M${right},${y - 10}c24,-6 24,26 0,20` };
}

self.addEventListener('message', ({ data }: MessageEvent<LayoutRequest>) => self.postMessage(layOut(data)));
