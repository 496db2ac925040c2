import type { CallerRule } from '../../../domain/security/caller-rule.ts';
import type { SeenCaller } from '../../../domain/security/relays.ts';
import { callerText } from '../../../domain/security/spiffe-id.ts';
import { anonymous } from '../../auth/identity.ts';
import type { MapEdge } from '../map/map-types.ts';

const unreported = {
  programs: 0,
  reporting: 0,
  callsPerMinute: 0,
  errorsPerMinute: 0,
  meanUs: 0,
  slowestUs: 0,
  versions: [],
  reasons: undefined,
};

/**
 * The edges to one service, marked by what its relays have seen, and further edges for callers that the map lacks.
 *
 * @param seen The most recent first.
 */
export function securedEdges(
  target: string,
  edges: readonly MapEdge[],
  rule: CallerRule,
  seen: readonly SeenCaller[],
): MapEdge[] {
  const identified = new Map<string, MapEdge['security']>();
  for (const { name, proof, rejected } of seen) {
    if (proof === 'identity') identified.set(callerText(name, rule), rejected ? 'rejected' : 'encrypted');
  }
  // A relay knows only the address of a caller without an identity, so each unidentified edge may be that caller.
  const other = seen.find(({ proof }) => proof !== 'identity');
  const otherwise = other?.rejected ? 'rejected' : other?.proof === 'plaintext' ? 'plaintext' : 'unspecified';
  const marked = edges.map((edge) => ({
    ...edge,
    security: identified.get(edge.caller) ?? (edge.caller === '' && identified.size > 0 ? 'unspecified' : otherwise),
  }));
  for (const { caller } of edges) identified.delete(caller);
  const added = Array.from(identified, ([name, security]): MapEdge => {
    const names = name.includes(':') ? { caller: '', identity: name } : { caller: name, identity: '' };
    return { ...unreported, ...names, target, security };
  });
  if (otherwise === 'unspecified' || marked.some(({ security }) => security === otherwise))
    return [...marked, ...added];
  const isAnonymous = ({ identity }: MapEdge): boolean => identity === anonymous;
  const unknown = marked.find(isAnonymous) ?? { ...unreported, caller: '', identity: anonymous, target };
  return [...marked.filter((edge) => !isAnonymous(edge)), ...added, { ...unknown, security: otherwise }];
}
