// Responses of ListProblems, as the web UI gets them.
import type { Problem, ProblemsJson } from '../../../../src/ui/data/problems.ts';

export function listOf(parts: Partial<ProblemsJson>): ProblemsJson {
  return { problems: [], gaps: [], services: [], lostHosts: [], members: [], trend: [], ...parts };
}

export function problemOf(
  kind: string,
  subject: Partial<Problem['subject']> = {},
  more: Partial<Problem> = {},
): Problem {
  return {
    id: [kind, ...Object.values(subject)].join(' '),
    kind,
    severity: 'PROBLEM_SEVERITY_WARNING',
    subject: {
      namespace: '',
      service: '',
      version: '',
      instance: '',
      host: '',
      zone: '',
      member: '',
      name: '',
      ...subject,
    },
    title: kind,
    evidence: '',
    next: '',
    sinceMs: '1',
    endedMs: '0',
    parts: [],
    recurrences: 0,
    services: [],
    key: '',
    affected: [],
    changes: [],
    ...more,
  };
}
