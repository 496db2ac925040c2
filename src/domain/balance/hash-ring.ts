import { idHashOf } from '../routing/choose-instances.ts';
import { mixed } from '../../base/random.ts';

interface RingNode {
  readonly target: { readonly id: string; readonly weight: number };
}

/**
 * Consistent hashing: each node has many points on a ring, and a key belongs to the next point. A node that
 * leaves only gives away its own keys. All callers with the same nodes have the same ring.
 */
export interface HashRing<Node> {
  readonly nodes: readonly {
    readonly node: Node;
    /** The node's fraction of all keys, by weight. */
    readonly share: number;
  }[];
  /** Sorted: the hash of a point, times `nodesMax`, plus the index of its node. */
  readonly points: Float64Array;
}

/** Points of a node of average weight. More would spread keys more evenly, and take longer after each change. */
const pointsPerNode = 160;
const pointsMax = 2 ** 17;
/** Cap on a node's weight, relative to the average. */
const weightMax = 10;
/** Hash and index fit into the 53 bits of a number. */
const nodesMax = 2 ** 21;
/** 2^32 divided by the golden ratio. It is odd, so the points of a node are all different. */
const pointStep = 0x9e3779b1;

/** Nodes of weight 0 get keys only if there are no others. */
export function hashRing<Node extends RingNode>(all: readonly Node[]): HashRing<Node> {
  const weighted = all.filter(({ target }) => target.weight > 0);
  const chosen = weighted.length > 0 ? weighted : all;
  const total = chosen.reduce((sum, { target }) => sum + (target.weight || 1), 0);
  const nodes = chosen.map((node) => ({ node, share: (node.target.weight || 1) / total }));
  const perNode = Math.max(1, Math.min(pointsPerNode, Math.floor(pointsMax / nodes.length)));
  const points: number[] = [];
  for (const [place, { node, share }] of nodes.entries()) {
    const hash = idHashOf(node.target.id);
    const count = Math.max(1, Math.round(perNode * Math.min(weightMax, share * nodes.length)));
    for (let i = 0; i < count; i++) {
      const point = mixed(mixed(hash + Math.imul(i, pointStep)) ^ hash) >>> 0;
      points.push(point * nodesMax + place);
    }
  }
  return { nodes, points: Float64Array.from(points).sort() };
}

/** The nodes for a key, the best first. Each comes up several times. */
export function* nodesFor<Node>({ nodes, points }: HashRing<Node>, key: string): Generator<HashRing<Node>['nodes'][0]> {
  const from = (mixed(idHashOf(key)) >>> 0) * nodesMax;
  let [low, high] = [0, points.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((points[middle] as number) < from) low = middle + 1;
    else high = middle;
  }
  for (let i = 0; i < points.length; i++) {
    const node = nodes[(points[(low + i) % points.length] as number) % nodesMax];
    if (node !== undefined) yield node;
  }
}

/** A node's limit on concurrent calls: `factor` times its share of all calls. */
export function callsMax(allCalls: number, share: number, factor: number): number {
  return Math.ceil(factor * (allCalls + 1) * share);
}
