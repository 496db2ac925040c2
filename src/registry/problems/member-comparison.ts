import { groupBy } from '../../base/group-by.ts';
import { formatAge } from '../../base/text/duration.ts';
import type { RecordedMember } from '../../core/replica/membership/cluster-admin.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import type { MemberFacts } from '../../gen/peer-queries.ts';
import type { MemberVitals } from '../../gen/responses.ts';
import { type Finding, finding, medianOf } from './finding.ts';

export interface Survey {
  readonly members: readonly RecordedMember[];
  /** By member id. Silent members are absent. */
  readonly facts: ReadonlyMap<string, MemberFacts>;
  /** The leader's commit index before it sent its requests. */
  readonly commit: number;
  /** How long the responses took. */
  readonly tookMs: number;
}

export function vitalsOf({ commit, facts }: Pick<Survey, 'commit' | 'facts'>): MemberVitals[] {
  return [...facts.values()].flatMap(({ applied, vitals }) =>
    vitals ? { ...vitals, lagEntries: Math.max(0, commit - applied) } : [],
  );
}

/** Finds what only a comparison of the members, or of their reports over time, can show. */
export class MemberComparison {
  /** By member: when each of its recent starts was first seen. */
  #starts = new Map<string, readonly { readonly boot: number; readonly seenMs: number }[]>();

  findings(survey: Survey, nowMs: number): Finding[] {
    return [...ofMembership(survey), ...ofProgress(survey), ...ofDifferences(survey), ...this.#restarts(survey, nowMs)];
  }

  *#restarts({ facts, members }: Survey, nowMs: number): Generator<Finding> {
    const before = this.#starts;
    this.#starts = new Map();
    for (const { memberId: member } of members) {
      const boot = facts.get(member)?.boot;
      const earlier = (before.get(member) ?? []).filter(
        (each) => each.boot !== boot && nowMs - each.seenMs < thresholds.recentMs,
      );
      const starts = boot === undefined ? earlier : [...earlier, { boot, seenMs: nowMs }];
      this.#starts.set(member, starts);
      const count = (starts.at(-1)?.boot ?? 0) - (starts[0]?.boot ?? 0);
      if (count < thresholds.restarts) continue;
      const evidence = `it has started ${count} times in ${formatAge(thresholds.recentMs)}`;
      yield finding('member-restarts', { member, evidence, title: `member ${member} restarts often` });
    }
  }
}

function* ofMembership({ facts, members }: Survey): Generator<Finding> {
  const voters = members.filter(({ kind }) => kind === 'voter');
  const responding = voters.filter(({ memberId }) => facts.has(memberId)).length;
  const needed = Math.floor(voters.length / 2) + 1;
  for (const { autoPromote, kind, memberId: member } of members) {
    if (!facts.has(member)) {
      const evidence = `${responding} of ${voters.length} voters respond, and the cluster needs ${needed}`;
      yield finding('silent', { member, evidence, title: `member ${member} does not respond` });
    }
    if (kind === 'outgoing' || (kind === 'learner' && autoPromote)) {
      const title = `member ${member} is still ${kind === 'outgoing' ? 'leaving' : 'joining'}`;
      yield finding('membership-unfinished', { member, title, evidence: `its kind is "${kind}"` });
    }
  }
  // Removing a voter would be the wrong advice halfway through a restore.
  const awaitsMembers = [...facts.values()].some(({ findings }) => findings.some(({ kind }) => kind === 'not-joined'));
  if (voters.length % 2 === 0 && !awaitsMembers) {
    const evidence = `${voters.length} voters survive no more failures than ${voters.length - 1}`;
    yield finding('even-voters', { title: 'the number of voters is even', evidence });
  }
}

function* ofProgress(survey: Survey): Generator<Finding> {
  const { facts, members, tookMs } = survey;
  const joining = new Set(
    members.filter(({ autoPromote, kind }) => kind === 'learner' && autoPromote).map(({ memberId }) => memberId),
  );
  for (const { lagEntries, memberId: member } of vitalsOf(survey)) {
    const isStale = lagEntries > 0 && (facts.get(member)?.ageMs ?? 0) > thresholds.staleMs;
    if (joining.has(member) || !(isStale || lagEntries > thresholds.lagEntries)) continue;
    yield finding('behind', {
      member,
      title: `member ${member} is behind`,
      evidence: `its state lacks ${lagEntries} committed entries`,
    });
  }
  const usualMs = medianOf(Array.from(facts.values(), ({ wallMs }) => wallMs)) ?? 0;
  for (const [member, { wallMs }] of facts) {
    const skewMs = Math.abs(wallMs - usualMs);
    if (skewMs - tookMs <= thresholds.clockSkewMs) continue;
    const evidence = `it is ${formatAge(skewMs)} ${wallMs > usualMs ? 'ahead of' : 'behind'} the others`;
    yield finding('clock-skew', { member, evidence, title: `member ${member} has a wrong clock` });
  }
}

function* ofDifferences({ facts }: Survey): Generator<Finding> {
  const differences = (values: readonly { readonly member: string; readonly value: string }[]): string | undefined => {
    const groups = [...groupBy(values, ({ value }) => value)];
    if (groups.length < 2) return undefined;
    return groups.map(([value, own]) => `${own.map(({ member }) => member).join(', ')}: ${value}`).join('; ');
  };
  const versions = differences(Array.from(facts, ([member, { vitals }]) => ({ member, value: vitals?.version ?? '' })));
  if (versions !== undefined)
    yield finding('versions-differ', { title: 'the members run different versions', evidence: versions });
  const settings = [...facts].flatMap(([member, own]) => own.settings.map((each) => ({ member, ...each })));
  for (const [name, values] of groupBy(settings, ({ key }) => key)) {
    const evidence = differences(values);
    if (evidence !== undefined)
      yield finding('configuration-differs', { name, evidence, title: `the members differ in ${name}` });
  }
}
