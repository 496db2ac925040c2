import type { Clock } from '../../../base/clock.ts';
import { peerMessage } from '../../../base/encoding/peer-message.ts';
import { fields, flag, listOf, text, varint } from '../../../base/encoding/record-shape.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { requestAll } from './request-all.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import type { LocalCallers } from './local-callers.ts';
import type { GetMapResponse, MapEdge } from './map-types.ts';

type Arrows = Pick<GetMapResponse, 'arrows' | 'truncated'>;

const arrow = fields<MapEdge>({
  caller: text,
  identity: text,
  target: text,
  programs: varint,
  reporting: varint,
  callsPerMinute: varint,
  errorsPerMinute: varint,
  meanUs: varint,
  slowestUs: varint,
});

/** The peer request for the edges from and to a service; '' requests all edges. */
const messages = {
  question: peerMessage('question for the map', text),
  answer: peerMessage('map', fields<Arrows>({ arrows: listOf(arrow, apiLimits.mapArrowsMax), truncated: flag })),
};

/** How long a member caches its own edges. */
const keptMs = 1_000;
/** Overhead per edge: numbers and length prefixes. */
const arrowHeadBytesMax = 72;
/** The rest of a page is for the header, and the list of unresponsive members. */
const arrowsBytesMax = apiLimits.pageBytesMax - 16 * 1024;

/** The service call graph, merged from each member's view of its own clients. */
export class CallMap {
  readonly #replica: Replica;
  #own: { readonly atMs: number; readonly arrows: readonly MapEdge[] } | undefined;

  constructor(replica: Replica, callers: Pick<LocalCallers, 'arrows'>, clock: Clock) {
    this.#replica = replica;
    replica.onQuestion('map', async (_from, bytes) => {
      const name = messages.question.decode(bytes);
      const atMs = clock.monotonicMs();
      if (this.#own === undefined || atMs - this.#own.atMs >= keptMs) {
        this.#own = { atMs, arrows: merged(callers.arrows()) };
      }
      const { arrows } = this.#own;
      const asked = name === '' ? arrows : arrows.filter(({ caller, target }) => caller === name || target === name);
      return messages.answer.encode(fitting(asked));
    });
  }

  /** @param sees Whether the caller may read a service. */
  async read(name: string, sees: (target: string) => boolean): Promise<Omit<GetMapResponse, 'header'>> {
    const answers = await requestAll(this.#replica, 'map', messages, name);
    const all = merged(answers.flatMap(({ answer }) => answer?.arrows ?? []));
    const { arrows, truncated } = fitting(
      all.filter(({ caller, target }) => sees(target) && (!caller || sees(caller))),
    );
    return {
      arrows: arrows.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)),
      truncated: truncated || answers.some(({ answer }) => answer?.truncated),
      silentMembers: answers.filter(({ answer }) => answer === undefined).map(({ member }) => member),
    };
  }
}

/** Callers without a name come last. */
function keyOf({ caller, identity, target }: MapEdge): string {
  return `${caller || `~${identity}`} ${target}`;
}

/** Merges the edges with the same caller and service. */
function merged(arrows: Iterable<MapEdge>): MapEdge[] {
  const byKey = new Map<string, MapEdge>();
  for (const next of arrows) {
    const key = keyOf(next);
    const known = byKey.get(key);
    byKey.set(key, known === undefined ? next : sum(known, next));
  }
  return [...byKey.values()];
}

function sum(a: MapEdge, b: MapEdge): MapEdge {
  // Clients may report any numbers, and the sums must still be encoded.
  const both = (name: 'callsPerMinute' | 'errorsPerMinute'): number =>
    Math.min(a[name] + b[name], Number.MAX_SAFE_INTEGER);
  const share = b.callsPerMinute / (a.callsPerMinute + b.callsPerMinute || 1);
  return {
    ...a,
    programs: a.programs + b.programs,
    reporting: a.reporting + b.reporting,
    callsPerMinute: both('callsPerMinute'),
    errorsPerMinute: both('errorsPerMinute'),
    meanUs: Math.min(Math.round(a.meanUs + (b.meanUs - a.meanUs) * share), Number.MAX_SAFE_INTEGER),
    slowestUs: Math.max(a.slowestUs, b.slowestUs),
  };
}

/** Truncates to one response, keeping the edges with the most errors and calls. */
function fitting(arrows: readonly MapEdge[]): Arrows {
  const sorted = arrows.toSorted(
    (a, b) => b.errorsPerMinute - a.errorsPerMinute || b.callsPerMinute - a.callsPerMinute,
  );
  let bytes = 0;
  const count = sorted.findIndex(({ caller, identity, target }, i) => {
    bytes += arrowHeadBytesMax + caller.length + target.length + Buffer.byteLength(identity);
    return bytes > arrowsBytesMax || i === apiLimits.mapArrowsMax;
  });
  return count < 0 ? { arrows, truncated: false } : { arrows: sorted.slice(0, count), truncated: true };
}
