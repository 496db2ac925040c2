/** The interfaces through which callers get instances without a watch. The index is the wire value between members. */
export const lookupInterfaces = ['consul', 'dns', 'resolve'] as const;

export const recentCallerLimits = {
  /** Longer than the longest blocking query of Consul's API. */
  keptMs: 15 * 60_000,
  /** At either limit, the least recent caller is forgotten. */
  perServiceMax: 100,
  perMemberMax: 20_000,
} as const;

/** `ResolveRequest.caller` of tools that only inspect a service, and do not count as its callers. */
export const inspectingCaller = 'rollcall';
