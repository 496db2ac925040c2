import type { Registry } from '../../core/state-machine/interfaces.ts';
import { descriptionOf } from '../../domain/problems/kinds.ts';
import type { FindingList } from '../../gen/peer-queries.ts';
import type { ListProblemsResponse } from '../../gen/responses.ts';
import type { ProblemsApi } from '../api/cluster/problems-api.ts';
import type { Caller } from '../api/types.ts';
import type { Access } from '../auth/access.ts';
import { granteeKey } from '../auth/identity.ts';
import { type Finding, problemLimits } from './finding.ts';
import { endsOf, problemsOf, summaryOf } from './grouping.ts';
import type { ProblemMonitor } from './monitor.ts';
import { withSilences } from './silences.ts';

type View = Pick<ListProblemsResponse, 'ends' | 'lostHosts' | 'problems' | 'services'>;
type Source = Pick<ProblemMonitor, 'gaps' | 'list'>;
type Test = (each: Finding) => boolean;

const cachedViewsMax = 16;

/** The list of problems, as each caller may see it. */
export class ProblemList implements ProblemsApi {
  readonly #source: Source;
  readonly #access: Access;
  readonly #state: () => Registry;
  readonly #views = new WeakMap<FindingList, Map<string, View>>();

  constructor(source: Source, access: Access, state: () => Registry) {
    this.#state = state;
    this.#source = source;
    this.#access = access;
  }

  /** For the metrics, which have only counts. */
  whole(): Pick<ListProblemsResponse, 'gaps' | 'problems'> {
    return { gaps: this.#source.gaps, problems: this.#view('whole', () => true).problems };
  }

  list(target: string, caller: Caller): ListProblemsResponse {
    const access = this.#access;
    access.check('ListProblems', caller, () => (target === '' ? [] : [target]));
    const { accessRevision, computedMs, members, trend, truncatedNamespaces } = this.#source.list;
    if (access.revision < accessRevision) {
      const gaps = ['this member has not loaded the latest permissions; try another member'];
      return { problems: [], services: [], lostHosts: [], members: [], trend: [], ends: [], gaps, computedMs: 0 };
    }
    const reader = access.enforcement === 'on' ? `${access.revision} ${granteeKey(caller)}` : '';
    const view = this.#view(
      `${target} ${reader}`,
      (each) => (target === '' || each.target === target) && this.#sees(caller, each),
      (each) => this.#shown(caller, each),
    );
    const isTruncated = truncatedNamespaces.some((namespace) =>
      target === '' ? access.partsSeen(caller, `${namespace}/*`).length > 0 : target.startsWith(`${namespace}/`),
    );
    const hasMore = isTruncated || view.problems[problemLimits.listedMax]?.endedMs === 0;
    return {
      ...view,
      problems: withSilences(view.problems.slice(0, problemLimits.listedMax), this.#state(), computedMs),
      gaps: [...this.#source.gaps, ...(hasMore ? ['there are more problems than the list can hold'] : [])],
      members,
      trend: target === '' && access.sees(caller, '*') ? trend : [],
      computedMs,
    };
  }

  #view(key: string, includes: Test, shown: (each: Finding) => Finding = (each) => each): View {
    const { list } = this.#source;
    const views = this.#views.get(list) ?? new Map<string, View>();
    const cached = views.get(key);
    if (cached !== undefined) return cached;
    const findings = list.findings.filter(includes).map(shown);
    const view = { problems: problemsOf(findings, list.computedMs), ends: endsOf(findings), ...summaryOf(findings) };
    if (views.size < cachedViewsMax) this.#views.set(list, views.set(key, view));
    return view;
  }

  /** Leaves out the names that this reader may not see. */
  #shown(reader: Caller, of: Finding): Finding {
    const [access, { caller, changes, fullEvidence, target }] = [this.#access, of];
    if (caller + fullEvidence === '' && changes.length === 0) return of;
    const seesAll = access.sees(reader, '*');
    // The map shows the identities of callers without a name to every reader of their target.
    const isService = /^[^:]+\/[^:]+$/.test(caller);
    return {
      ...of,
      evidence: fullEvidence && (seesAll || access.may(reader, 'admin', target)) ? fullEvidence : of.evidence,
      caller: !isService || access.sees(reader, caller) ? caller : '',
      changes: changes.filter(({ setting }) => setting === '' || access.seesKey(reader, setting)),
    };
  }

  #sees(caller: Caller, { kind, name, target }: Finding): boolean {
    const access = this.#access;
    if (target !== '' || access.enforcement !== 'on') return access.sees(caller, target);
    const { audience } = descriptionOf(kind);
    if (audience === 'key') return access.may(caller, 'read', name, 'key');
    if (audience !== 'administrators') return audience === undefined || access.sees(caller, '*');
    return access.may(caller, 'admin', '*') || (name === caller.actor && name !== 'anonymous');
  }
}
