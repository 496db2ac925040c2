import { Choice, Search, useSearch } from '../components/filters.tsx';
import { Page } from '../components/page.tsx';
import { ListGaps, NoProblems, ProblemCard } from '../components/problems.tsx';
import { isDenied } from '../data/api.ts';
import { needsAction, type Problem, severityOf, summaryOf, toneOf } from '../data/problems.ts';
import { useReport } from '../data/report.ts';
import { useParameter } from '../data/route.ts';

/** The whole list, with filters. */
export function Problems() {
  const report = useReport();
  const [[severity], [kind], text] = [useParameter('severity'), useParameter('kind'), useSearch()];
  const matches = (each: Problem): boolean =>
    ['', severityOf(each)].includes(severity) &&
    ['', each.kind].includes(kind) &&
    [
      each.title,
      each.evidence,
      each.kind,
      ...each.services,
      ...[each.subject, ...each.parts].flatMap((part) => Object.values(part)),
    ]
      .join(' ')
      .toLowerCase()
      .includes(text);
  const open = report.open.filter(matches);
  const denial = isDenied(report.trouble) ? report.trouble : undefined;
  const live = { value: report.isLoading || denial ? undefined : report, trouble: denial };
  return (
    <Page title="Problems" summary={summaryOf(report)} live={live} commands={['rollcall problems']}>
      <div class="toolbar">
        <Search label="Search problems" />
        <Choice label="Severity" all="Any severity" values={['critical', 'warning', 'notice']} />
        <Choice
          label="Kind"
          all="Any kind"
          values={[...report.open, ...report.ended].map((each) => each.kind).sort()}
        />
      </div>
      <ListGaps report={report} />
      {report.open.length === 0 && <NoProblems report={report} />}
      {report.open.length > 0 && open.length === 0 && <p class="card empty">No open problem matches.</p>}
      <ProblemCard title="Open" problems={open} max={20} isDetailed />
      <ProblemCard title="Ended in the last day" problems={report.ended.filter(matches)} max={10} isDetailed />
    </Page>
  );
}

/** The number in the menu. */
export function ProblemCount() {
  const { gaps, open } = useReport();
  const problems = open.filter(needsAction);
  if (problems[0] === undefined) return gaps.length > 0 ? <span class="badge fair">?</span> : null;
  return (
    <span class={`badge ${toneOf(problems[0])}`}>
      {problems.length}
      {gaps.length > 0 && '+'}
    </span>
  );
}
