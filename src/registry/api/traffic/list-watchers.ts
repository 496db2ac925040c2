import { levelAllows } from '../../../domain/feature-levels.ts';
import { type PeerMessage, peerMessage } from '../../../base/encoding/peer-message.ts';
import { fields, flag, listOf, type Shape, text, varint } from '../../../base/encoding/record-shape.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { requestAll } from '../../../core/replica/request-all.ts';
import type { ListWatchersResponse, ListWatchersRequest, Watcher, WatcherSource } from './traffic-types.ts';

/** The rest of `pageBytesMax` is for the header, the recent callers, and the list of unresponsive members. */
const watchersBytesMax = apiLimits.pageBytesMax - 128 * 1024;
/** Overhead per watcher: numbers and length prefixes. */
const watcherHeadBytesMax = 32;

const query = peerMessage(
  'question for watchers',
  fields<ListWatchersRequest>({ namespace: text, service: text, behindRevision: varint }),
);
const progress = { identity: text, origin: text, acknowledgedRevision: varint };
const unsaid: Shape<boolean> = { write: () => undefined, read: () => false };

/** Peer requests for the progress of a service's watchers. Older members do not support routes. */
const messages = {
  watchers: messagesWith(unsaid),
  'route-watchers': messagesWith(flag),
} as const;

function messagesWith(obeysRoutes: Shape<boolean>): {
  query: typeof query;
  response: PeerMessage<readonly Watcher[]>;
} {
  const watcher = fields<Watcher>({ ...progress, obeysRoutes });
  return { query, response: peerMessage('watchers', listOf(watcher, apiLimits.watchersPerMemberMax)) };
}

/** Serves peer requests for this member's watchers. */
export function serveWatcherRequests(replica: Replica, sources: readonly WatcherSource[]): void {
  for (const topic of ['watchers', 'route-watchers'] as const) {
    replica.onQuery(topic, async (_from, bytes) => {
      const { behindRevision, namespace, service } = query.decode(bytes);
      const watchers = sources
        .flatMap((source) => [...source.progressOf(namespace, service)])
        .filter(({ acknowledgedRevision: revision }) => behindRevision === 0 || revision < behindRevision)
        // If there are too many, those that lag matter most.
        .sort((a, b) => a.acknowledgedRevision - b.acknowledgedRevision);
      return messages[topic].response.encode(watchers.slice(0, apiLimits.watchersPerMemberMax));
    });
  }
}

/** Asks all members for the watches that cover a service. */
export async function listWatchers(
  replica: Replica,
  request: ListWatchersRequest,
): Promise<Pick<ListWatchersResponse, 'silentMembers' | 'watchers'>> {
  const topic = levelAllows(replica.state.featureLevel, 'policies') ? 'route-watchers' : 'watchers';
  const responses = await requestAll(replica, topic, messages[topic], request);
  const watchers = responses.flatMap(({ member, response = [] }) =>
    response.map((watcher) => ({ member, ...watcher })),
  );
  return {
    watchers: fittingPage(watchers),
    silentMembers: responses.filter(({ response }) => response === undefined).map(({ member }) => member),
  };
}

/** Truncates to one response, keeping the watchers that lag most. */
export function fittingPage(watchers: ListWatchersResponse['watchers']): ListWatchersResponse['watchers'] {
  const sorted = watchers.toSorted((a, b) => a.acknowledgedRevision - b.acknowledgedRevision);
  let bytes = 0;
  const count = sorted.findIndex(({ identity, member, origin }) => {
    bytes += watcherHeadBytesMax + Buffer.byteLength(identity + member + origin);
    return bytes > watchersBytesMax;
  });
  return count < 0 ? watchers : sorted.slice(0, count);
}
