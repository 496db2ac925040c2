import type { Clock } from '../../../base/clock.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { addReasons } from '../../../domain/call-reasons.ts';
import { requestAll } from '../../../core/replica/request-all.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import type { LocalCallers } from './local-callers.ts';
import { mapMessages, mapTopicAt, mapTopics, versionsMax } from './map-messages.ts';
import type { CallFigures, GetMapResponse, MapEdge } from './map-types.ts';

type WholeMap = Omit<GetMapResponse, 'header'>;
type Edges = Pick<GetMapResponse, 'arrows' | 'truncated'>;

/** Adds what relays have seen to the edges from and to a service; '': to all edges. */
export type SecureEdges = (name: string, edges: readonly MapEdge[]) => Promise<readonly MapEdge[]>;

const noFigures = { callsPerMinute: 0, errorsPerMinute: 0, meanUs: 0, slowestUs: 0, versions: [] };

/** How long a member caches its own edges. */
const keptMs = 1_000;
/** Overhead per edge and per version: numbers and length prefixes. */
const edgeHeadBytesMax = 72;
const reasonsBytesMax = 96;
/** The rest of a page is for the header, and the list of unresponsive members. */
const edgesBytesMax = apiLimits.pageBytesMax - 16 * 1024;

/** The service call graph, merged from each member's view of its own clients. */
export class CallMap {
  readonly #replica: Replica;
  readonly #secure: SecureEdges;
  #own: { readonly atMs: number; readonly arrows: readonly MapEdge[] } | undefined;

  constructor(
    replica: Replica,
    callers: Pick<LocalCallers, 'arrows'>,
    clock: Clock,
    secure: SecureEdges = async (_name, edges) => edges,
  ) {
    this.#replica = replica;
    this.#secure = secure;
    for (const topic of mapTopics) {
      replica.onQuery(topic, async (_from, bytes) => {
        const { name } = mapMessages[topic].query.decode(bytes);
        const atMs = clock.monotonicMs();
        if (this.#own === undefined || atMs - this.#own.atMs >= keptMs) {
          this.#own = { atMs, arrows: merged(callers.arrows()) };
        }
        const { arrows } = this.#own;
        const requested =
          name === '' ? arrows : arrows.filter(({ caller, target }) => caller === name || target === name);
        return mapMessages[topic].response.encode(fitting(requested));
      });
    }
  }

  /**
   * @param sees Whether the caller may read a service.
   * @param past Its figures replace those of the last reports.
   */
  async read(name: string, sees: (target: string) => boolean, past?: Promise<WholeMap>): Promise<WholeMap> {
    const topic = mapTopicAt(this.#replica.state.featureLevel);
    const [responses, history] = await Promise.all([
      requestAll(this.#replica, topic, mapMessages[topic], { name }),
      past,
    ]);
    const present = responses.flatMap(({ response }) => response?.arrows ?? []);
    const reported = history ? [...present.map((edge) => ({ ...edge, ...noFigures })), ...history.arrows] : present;
    const all = await this.#secure(name, merged(reported));
    const silent = responses.filter(({ response }) => response === undefined).map(({ member }) => member);
    const { arrows, truncated } = fitting(
      all.filter(({ caller, target }) => sees(target) && (!caller || sees(caller))),
    );
    return {
      arrows: arrows.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)),
      truncated: truncated || history?.truncated === true || responses.some(({ response }) => response?.truncated),
      silentMembers: [...new Set([...silent, ...(history?.silentMembers ?? [])])],
    };
  }
}

/** Callers without a name come last. */
function keyOf({ caller, identity, target }: MapEdge): string {
  return `${caller || `~${identity}`} ${target}`;
}

/** Merges the edges with the same caller and service. */
function merged(edges: Iterable<MapEdge>): MapEdge[] {
  const byKey = new Map<string, MapEdge>();
  for (const next of edges) {
    const key = keyOf(next);
    const known = byKey.get(key);
    byKey.set(key, known === undefined ? next : sum(known, next));
  }
  return [...byKey.values()];
}

function sum(a: MapEdge, b: MapEdge): MapEdge {
  const versions = new Map(a.versions.map((each) => [each.version, each]));
  for (const next of b.versions) {
    const known = versions.get(next.version);
    versions.set(next.version, known === undefined ? next : { version: next.version, ...sumFigures(known, next) });
  }
  return {
    ...a,
    ...sumFigures(a, b),
    reasons: addReasons(a.reasons, b.reasons),
    programs: a.programs + b.programs,
    reporting: a.reporting + b.reporting,
    versions: [...versions.values()].sort(byErrorsAndCalls).slice(0, versionsMax),
  };
}

function byErrorsAndCalls(a: CallFigures, b: CallFigures): number {
  return b.errorsPerMinute - a.errorsPerMinute || b.callsPerMinute - a.callsPerMinute;
}

function sumFigures(a: CallFigures, b: CallFigures): CallFigures {
  // Clients may report any numbers, and the sums must still be encoded.
  const both = (name: 'callsPerMinute' | 'errorsPerMinute'): number =>
    Math.min(a[name] + b[name], Number.MAX_SAFE_INTEGER);
  const share = b.callsPerMinute / (a.callsPerMinute + b.callsPerMinute || 1);
  return {
    callsPerMinute: both('callsPerMinute'),
    errorsPerMinute: both('errorsPerMinute'),
    meanUs: Math.min(Math.round(a.meanUs + (b.meanUs - a.meanUs) * share), Number.MAX_SAFE_INTEGER),
    slowestUs: Math.max(a.slowestUs, b.slowestUs),
  };
}

/** Truncates to one response, keeping the edges with the most errors and calls. */
function fitting(edges: readonly MapEdge[]): Edges {
  const sorted = edges.toSorted(byErrorsAndCalls);
  let bytes = 0;
  const count = sorted.findIndex(({ caller, identity, reasons, target, versions }, i) => {
    if (reasons !== undefined) bytes += reasonsBytesMax;
    bytes += edgeHeadBytesMax + caller.length + target.length + Buffer.byteLength(identity);
    for (const { version } of versions) bytes += edgeHeadBytesMax + Buffer.byteLength(version);
    return bytes > edgesBytesMax || i === apiLimits.mapArrowsMax;
  });
  return count < 0 ? { arrows: edges, truncated: false } : { arrows: sorted.slice(0, count), truncated: true };
}
