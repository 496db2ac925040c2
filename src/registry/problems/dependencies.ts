// A service often fails, or is slow, because one that it calls does.
import { groupBy } from '../../base/group-by.ts';
import { callReasons } from '../../domain/call-reasons.ts';
import type { MapEdge } from '../api/map/map-types.ts';
import { type Finding, isOutage, isSymptom } from './finding.ts';

export type Edge = Pick<MapEdge, 'caller' | 'errorsPerMinute' | 'target'> & Partial<Pick<MapEdge, 'reasons'>>;

const chainMax = 5;

export function isTrouble(each: Finding): boolean {
  return each.severity !== 'notice' && (isSymptom(each) || isOutage(each));
}

/** One finding for each service in trouble: a failure if it has one. */
export function troublesOf(findings: readonly Finding[]): Map<string, Finding> {
  const all = findings.filter(isTrouble).sort((a, b) => Number(isSlow(b)) - Number(isSlow(a)));
  return new Map(all.map((each) => [each.target, each]));
}

export function isSlow({ kind }: Finding): boolean {
  return kind === 'calls-slow';
}

/** Gives each service in trouble the one in trouble at which it has the most bad calls. */
export function withDependencies(findings: readonly Finding[], edges: readonly Edge[]): Finding[] {
  const troubles = troublesOf(findings);
  const badCalls = ({ errorsPerMinute, reasons }: Edge): number =>
    Math.max(errorsPerMinute, ...callReasons.map((name) => reasons?.[name] ?? 0));
  const explains = (edge: Edge): boolean => {
    const callee = troubles.get(edge.target);
    return callee !== undefined && edge.caller !== edge.target && (isSlow(callee) || badCalls(edge) > 0);
  };
  const byCaller = groupBy(
    edges.filter(explains).sort((a, b) => badCalls(b) - badCalls(a)),
    ({ caller }) => caller,
  );
  return findings.map((each) => {
    const dependency = isTrouble(each) && byCaller.get(each.target)?.[0].target;
    return dependency ? { ...each, dependency } : each;
  });
}

/** The services in trouble behind a finding, the nearest first. It stops at one that the reader may not see. */
export function dependenciesOf(of: Finding, visible: ReadonlyMap<string, Finding>): Finding[] {
  const chain = new Map([[of.target, of]]);
  for (let next = visible.get(of.dependency); next && !chain.has(next.target); next = visible.get(next.dependency)) {
    if (chain.set(next.target, next).size > chainMax) break;
  }
  return [...chain.values()].slice(1);
}
