// Selects the edges and services that the map shows.
import { callerText, formatCallStats, shortName } from '../format/map-text.ts';
import type { MapArrow } from '../client/traffic/map-types.ts';
import type { Link } from './map-layout.ts';
import { type ServiceCount, severityOf } from './model.ts';

/** `rollcall.v1.GetMapResponse`. */
export interface MapJson {
  readonly arrows: readonly (Omit<MapArrow, Figure> & Record<Figure, string>)[];
  readonly truncated: boolean;
  readonly silentMembers: readonly string[];
}

type Figure = 'callsPerMinute' | 'errorsPerMinute' | 'meanUs' | 'slowestUs';

export interface Edge extends MapArrow, Link {}

export interface MapNode {
  readonly label: string;
  /** Undefined if the node is not a service. */
  readonly count: ServiceCount | undefined;
  /** As `troubleOf`; -1: it only calls, and need not be registered. */
  readonly level: number;
}

export interface Chosen {
  /** All edges that match the filter, most important first. */
  readonly listed: readonly Edge[];
  readonly nodes: ReadonlyMap<string, MapNode>;
  /** The nodes and edges to draw, in an order independent of the statistics. */
  readonly names: readonly string[];
  readonly links: readonly Edge[];
}

const nodesMax = 24;
/** Leaves the remaining nodes for the seeds' callers and dependencies. */
const seedsMax = 16;
const linksMax = 48;
/** Limits a service's fan-in and fan-out if not all nodes fit, so that it cannot fill the map. */
const fanMax = 7;

/**
 * Selects a readable subset: matching or unhealthy services, then the ends of failing or busy edges.
 * @param focus `namespace/service`; '': none.
 */
export function choose(json: MapJson, services: readonly ServiceCount[], focus: string, text: string): Chosen {
  const counts = new Map(services.map((each) => [`${each.namespace}/${each.service}`, each]));
  const nodes = new Map<string, MapNode>();
  const add = (name: string, isCalled: boolean, label = shortName(name)): void => {
    const [namespace = '', service = ''] = name.split('/');
    const count = counts.get(name) ?? { namespace, service, registered: 0, callable: 0, degraded: false };
    const level = isCalled || counts.has(name) ? severityOf(count) : -1;
    if (isCalled || !nodes.has(name)) nodes.set(name, { label, count: name[0] === '~' ? undefined : count, level });
  };
  const arrows = json.arrows.map((each): Edge => {
    const arrow = {
      ...each,
      from: each.caller || `~${each.identity}`,
      to: each.target,
      callsPerMinute: +each.callsPerMinute,
      errorsPerMinute: +each.errorsPerMinute,
      meanUs: +each.meanUs,
      slowestUs: +each.slowestUs,
    };
    add(arrow.from, false, callerText(arrow));
    add(arrow.to, true);
    return arrow;
  });
  // The filter also finds a service without edges.
  for (const name of focus ? [focus] : text ? counts.keys() : []) add(name, false);
  const levelOf = (name: string): number => Math.max(0, nodes.get(name)?.level ?? 0);
  const sickFirst = (a: string, b: string): number => levelOf(b) - levelOf(a);
  const isFound = (name: string): boolean => !!nodes.get(name)?.label.toLowerCase().includes(text.toLowerCase());
  // Rank by powers of two, so that the layout is stable while the statistics fluctuate.
  const rankOf = ({ callsPerMinute, errorsPerMinute, to }: Edge): number =>
    Math.clz32(errorsPerMinute) * 200 - levelOf(to) * 40 + Math.clz32(callsPerMinute);
  const listed = arrows.filter(({ from, to }) => isFound(from) || isFound(to)).sort((a, b) => rankOf(a) - rankOf(b));
  const seeds = [...nodes.keys()].filter(text ? isFound : levelOf).sort(sickFirst);
  const drawn = new Set([...(focus ? [focus] : []), ...seeds.slice(0, seedsMax)]);
  const draw = (...names: readonly string[]): void => {
    if (drawn.size + names.filter((name) => !drawn.has(name)).length <= nodesMax) {
      for (const name of names) drawn.add(name);
    }
  };
  // Add each seed's most important edge first, so that none is isolated.
  const firsts = [...drawn].flatMap((name) => listed.find(({ from, to }) => from === name || to === name) ?? []);
  const taken: Edge[] = [];
  for (const arrow of new Set([...firsts, ...listed])) {
    if (drawn.size === nodesMax) break;
    const isFull = (end: keyof Link): boolean => taken.filter((each) => each[end] === arrow[end]).length >= fanMax;
    if (nodes.size > nodesMax && (isFull('from') || isFull('to'))) continue;
    draw(arrow.from, arrow.to);
    if (drawn.has(arrow.from) && drawn.has(arrow.to)) taken.push(arrow);
  }
  for (const name of seeds) draw(name);
  const links = listed.filter(({ from, to }) => drawn.has(from) && drawn.has(to)).slice(0, linksMax);
  return {
    listed,
    nodes,
    names: [...drawn].sort().sort(sickFirst),
    links: arrows.filter((each) => links.includes(each)),
  };
}

export function edgeText(arrow: Edge): string {
  return `${callerText(arrow)} → ${shortName(arrow.to)}`;
}

export function statisticsText(arrow: Edge): string {
  const { errors, mean, rate } = formatCallStats(arrow);
  return errors ? `${rate} · ${errors} errors · mean ${mean}` : rate || 'follows it; nothing is known about calls';
}
