import type { FallbackReport, RemoteReport } from '../client/traffic/remote-types.ts';

// Formats remote clusters and fallbacks for the CLI and the web UI.

/** How long before its expiry a token or CA should be renewed. */
const renewWithinMs = 14 * 86_400_000;

/** The current problem of a remote, and any upcoming expiries. */
export function remoteProblems(
  { caExpiresMs, problem, tokenExpiresMs }: Omit<RemoteReport, 'services'>,
  nowMs: number,
): string[] {
  const ends = Object.entries({ token: tokenExpiresMs, authority: caExpiresMs })
    .filter(([, ms]) => ms > 0 && ms - nowMs < renewWithinMs)
    .map(
      ([what, ms]) => `its ${what} ${ms < nowMs ? 'expired' : 'expires'} on ${new Date(ms).toISOString().slice(0, 10)}`,
    );
  return [...(problem === '' ? [] : [problem]), ...ends];
}

/** A summary line, then one line per remote cluster. */
export function fallbackLines({ atLeast, callable, places }: FallbackReport): string[] {
  const isReturning = callable >= atLeast && places.some(({ percent }) => percent > 0);
  const returning = isReturning ? '; the calls are coming back step by step' : '';
  const each = places.map(({ callable: there, cluster, hasGateway, percent, problem }) => {
    const gets = hasGateway ? 'is called only through gateways' : `gets ${percent}% of the calls`;
    return `${cluster} ${gets}: ${there} can be called there${problem === '' ? '' : `; ${problem}`}`;
  });
  return [`${callable} can be called here, and the fallback wants ${atLeast}${returning}`, ...each];
}
