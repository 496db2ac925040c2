import { priorities } from '../routing/routing.ts';

/** A balancer's state for one instance. */
export interface Server<Target> {
  readonly target: Target;
  /** When its slow start begins; in the future while it is avoided. */
  startedMs: number;
  /** Calls in flight. */
  calls: number;
  /** Times that it was avoided since the last success. */
  failures: number;
  /** Calls since its last success. */
  errors: number;
  /** The balancer's success count at the first of these `errors`, or when the server was last avoided. */
  successesSeen: number;
  avoidedUntilMs: number;
  /** Whether it currently receives calls. */
  isOpen: boolean;
  /** Calls per second that it could handle, according to its load report. */
  capacity: number | undefined;
  reportedMs: number;
}

export function newServer<Target>(target: Target, startedMs: number, calls: number): Server<Target> {
  const never = Number.NEGATIVE_INFINITY;
  const news = { failures: 0, avoidedUntilMs: never, isOpen: false, capacity: undefined, reportedMs: never };
  return { target, startedMs, calls, errors: 0, successesSeen: 0, ...news };
}

/**
 * The servers that get calls now. At most half of them are avoided: if calls to more of them fail, the fault is more
 * likely elsewhere, and the others would get too many calls.
 */
export function openServers<Target extends { readonly priority: number }>(
  all: readonly Server<Target>[],
  nowMs: number,
): Server<Target>[] {
  const failed = all.filter(({ avoidedUntilMs }) => avoidedUntilMs > nowMs);
  failed.sort((a, b) => b.failures - a.failures);
  const avoided = new Set(failed.slice(0, Math.floor(all.length / 2)));
  const working = all.filter((server) => !avoided.has(server));
  const usual = working.filter(({ target }) => target.priority < priorities.lastResort);
  const open = usual.length > 0 ? usual : preferred(working);
  for (const server of all) server.isOpen = false;
  for (const server of open) server.isOpen = true;
  return open;
}

/** The servers with the lowest priority number. */
export function preferred<Target extends { readonly priority: number }>(
  servers: readonly Server<Target>[],
): Server<Target>[] {
  const lowest = servers.reduce((min, { target }) => Math.min(min, target.priority), Infinity);
  return servers.filter(({ target }) => target.priority === lowest);
}
