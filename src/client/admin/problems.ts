import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { defaultNamespace } from '../convert.ts';
import type { ProblemSeverity, ProblemsListed, ProblemsOptions } from './problem-types.ts';

const severities: Readonly<Record<number, ProblemSeverity>> = { 1: 'critical', 2: 'warning', 3: 'notice' };

export async function listProblems(send: SendOrder, options: ProblemsOptions): Promise<ProblemsListed> {
  checkArguments.problems('', options);
  const { namespace = defaultNamespace, service = '', signal } = options;
  const response = await send('listProblems', { namespace, service }, { write: false, signal });
  const { AffectedService, Problem, ProblemChange, ProblemService, ProblemSubject, Silence } = rollcall.v1;
  const severityOf = ({ severity }: { readonly severity?: number | null }): ProblemSeverity =>
    severities[severity ?? 0] ?? 'warning';
  return {
    problems: response.problems.map((each) => ({
      ...fieldsOf(Problem, each),
      severity: severityOf(each),
      subject: fieldsOf(ProblemSubject, each.subject ?? {}),
      parts: (each.parts ?? []).map((part) => fieldsOf(ProblemSubject, part)),
      affected: (each.affected ?? []).map((part) => ({
        ...fieldsOf(ProblemService, part),
        severity: severityOf(part),
      })),
      silence: each.silence ? fieldsOf(Silence, each.silence) : null,
      changes: (each.changes ?? []).map((change) => fieldsOf(ProblemChange, change)),
    })),
    gaps: response.gaps,
    services: response.services.map((each) => ({ ...fieldsOf(AffectedService, each), severity: severityOf(each) })),
    lostHosts: response.lostHosts.map((each) => fieldsOf(rollcall.v1.LostHost, each)),
    computedMs: response.computedMs,
    ends: response.ends.map((each) => fieldsOf(rollcall.v1.ProblemEnd, each)),
    members: response.members.map(({ memberId, uptimeMs }) => ({ memberId: memberId ?? '', uptimeMs: uptimeMs ?? 0 })),
  };
}
