// A service often fails because one that it calls does.
import { groupBy } from '../../base/group-by.ts';
import type { MapEdge } from '../api/traffic/map-types.ts';
import type { Finding } from './finding.ts';

export type Edge = Pick<MapEdge, 'caller' | 'errorsPerMinute' | 'target'>;

const chainMax = 5;

export function isFailure({ instance, kind }: Finding): boolean {
  return instance === '' && (kind === 'calls-fail' || kind === 'service-down' || kind === 'mass-expiry');
}

/** Gives each failing service the failing one at which it has the most errors. */
export function withDependencies(findings: readonly Finding[], edges: readonly Edge[]): Finding[] {
  const failing = new Set(findings.filter(isFailure).map(({ target }) => target));
  const byCaller = groupBy(
    edges
      .filter(({ errorsPerMinute, target }) => errorsPerMinute > 0 && failing.has(target))
      .sort((a, b) => b.errorsPerMinute - a.errorsPerMinute),
    ({ caller }) => caller,
  );
  return findings.map((each) => {
    const dependency = isFailure(each) && byCaller.get(each.target)?.find(({ target }) => target !== each.target);
    return dependency ? { ...each, dependency: dependency.target } : each;
  });
}

/** The failing services behind a finding, the nearest first. It stops at one that the reader may not see. */
export function dependenciesOf(of: Finding, visible: ReadonlyMap<string, Finding>): string[] {
  const chain = new Set([of.target]);
  for (let next = visible.get(of.dependency); next && !chain.has(next.target); next = visible.get(next.dependency)) {
    if (chain.add(next.target).size > chainMax) break;
  }
  return [...chain].slice(1);
}
