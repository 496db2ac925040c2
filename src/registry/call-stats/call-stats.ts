import { peerMessage } from '../../base/encoding/peer-message.ts';
import { fields, flag, listOf, text, varint, word } from '../../base/encoding/record-shape.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import type { Replica } from '../../core/replica/types.ts';
import { namesOf } from '../../domain/service-target.ts';
import type { GetCallStatsResponse, GetMapResponse } from '../../gen/responses.ts';
import {
  addCounts,
  type CallCounts,
  type CallHistory,
  callHistoryLimits,
  type HistoryQuery,
  type HistoryRow,
  noCalls,
  seriesKey,
} from './call-history.ts';
import { requestAll } from '../../core/replica/request-all.ts';

interface Rows {
  readonly rows: readonly HistoryRow[];
  readonly truncated: boolean;
}

const { seriesMax, stepMs, versionsMax, windowMsMax } = callHistoryLimits;
const counts = fields<CallCounts>({ calls: varint, errors: varint, totalUs: varint, slowestUs: varint });
const names = { caller: text, identity: text, target: text, version: text };
const row = fields<HistoryRow>({ ...names, spanMs: varint, steps: listOf(counts, windowMsMax / stepMs) });
const messages = {
  query: peerMessage(
    'call history request',
    fields<HistoryQuery>({ name: text, windowMs: varint, by: word(['edge', 'step', 'version'], 'grouping') }),
  ),
  response: peerMessage('call history', fields<Rows>({ rows: listOf(row, seriesMax), truncated: flag })),
};

/** Overhead per row without steps: numbers and length prefixes. */
const rowHeadBytesMax = 64;
/** The rest of a page is for the header, and the list of unresponsive members. */
const rowsBytesMax = apiLimits.pageBytesMax - 16 * 1024;

/** Adds up the call histories of all members. They exchange counts, not rates, so a caller may change its member. */
export class CallStats {
  readonly #replica: Replica;

  constructor(replica: Replica, history: Pick<CallHistory, 'read'>) {
    this.#replica = replica;
    replica.onQuery('call-history', async (_from, bytes) => {
      const query = messages.query.decode(bytes);
      return messages.response.encode(fitting(history.read(query), query));
    });
  }

  /** The calls to each version; with steps if `name` is a service. */
  async versions(
    name: string,
    windowMs: number,
    sees: (target: string) => boolean,
  ): Promise<Omit<GetCallStatsResponse, 'header' | 'recent'>> {
    const { rows, ...rest } = await this.#read({ name, windowMs, by: name === '' ? 'version' : 'step' }, sees);
    const versions = rows.map(({ spanMs, steps, target, version }) => {
      const { namespace, service } = namesOf(target);
      return { namespace, service, version, spanMs, total: totalOf(steps), steps: name === '' ? [] : steps };
    });
    return { versions, stepMs, ...rest };
  }

  /** One edge for each caller, service and version, without programs. */
  async edges(
    name: string,
    windowMs: number,
    sees: (target: string) => boolean,
  ): Promise<Omit<GetMapResponse, 'header'>> {
    const { rows, ...rest } = await this.#read({ name, windowMs, by: 'edge' }, sees);
    const edges = rows.map(({ caller, identity, spanMs, steps, target, version }) => {
      const { calls, errors, slowestUs, totalUs } = totalOf(steps);
      const rate = (count: number): number => Math.min(Math.ceil((count * 60_000) / spanMs), Number.MAX_SAFE_INTEGER);
      const meanUs = Math.round(totalUs / calls);
      const figures = { callsPerMinute: rate(calls), errorsPerMinute: rate(errors), meanUs, slowestUs };
      const versions = version === '' ? [] : [{ version, ...figures }];
      return {
        caller,
        identity,
        target,
        programs: 0,
        reporting: 0,
        versions,
        reasons: undefined,
        security: 'unspecified' as const,
        ...figures,
      };
    });
    return { arrows: edges, ...rest };
  }

  async #read(query: HistoryQuery, sees: (target: string) => boolean): Promise<Rows & { silentMembers: string[] }> {
    const responses = await requestAll(this.#replica, 'call-history', messages, query);
    const merged = new Map<string, HistoryRow>();
    const spans = new Map<string, number>();
    for (const next of responses.flatMap(({ response }) => response?.rows ?? [])) {
      if (!sees(next.target)) continue;
      spans.set(next.target, Math.max(spans.get(next.target) ?? 1, next.spanMs));
      const known = merged.get(seriesKey(next));
      if (known === undefined) merged.set(seriesKey(next), next);
      else for (const [i, step] of next.steps.entries()) addCounts(known.steps[i], step);
    }
    const rows = Array.from(merged.values(), (each) => ({ ...each, spanMs: spans.get(each.target) ?? 1 }));
    return {
      silentMembers: responses.filter(({ response }) => response === undefined).map(({ member }) => member),
      ...fitting({ rows, truncated: responses.some(({ response }) => response?.truncated) }, query),
    };
  }
}

function totalOf(steps: readonly CallCounts[]): CallCounts {
  const total = noCalls();
  for (const step of steps) addCounts(total, step);
  return total;
}

/** Truncates to one response, keeping the rows with the most errors and calls. */
function fitting({ rows, truncated }: Rows, { by }: HistoryQuery): Rows {
  const sorted = rows
    .map((each) => ({ each, total: totalOf(each.steps) }))
    .filter(({ total }) => total.calls > 0)
    .sort((a, b) => b.total.errors - a.total.errors || b.total.calls - a.total.calls)
    .map(({ each }) => each);
  let bytes = 0;
  const count = sorted.findIndex((each, i) => {
    bytes += rowHeadBytesMax + Buffer.byteLength(seriesKey(each));
    return bytes > rowsBytesMax || i === (by === 'step' ? versionsMax : seriesMax);
  });
  return count < 0 ? { rows: sorted, truncated } : { rows: sorted.slice(0, count), truncated: true };
}
