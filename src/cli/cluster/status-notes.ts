import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { MemberReport, Problem, ProblemsListed, TrafficPolicy } from '../../client/types.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { fallbackLines, remoteProblems } from '../../format/remote-text.ts';
import { isOverdue, reviewText } from '../../format/route-text.ts';
import { openProblems } from './problem-list.ts';
import { serviceText } from '../policies/policy-list.ts';
import type { ServiceOutage } from '../../domain/instances/service-outage.ts';
import { counted } from '../../base/text/quantities.ts';

/** A warning for the operator that does not affect cluster health. */
export type Note = JsonFields<'rollcall.status.v1'>['notes'][number];

/** `status` has always reported these itself, at once and also of older members. The list would only repeat them late. */
const ownKinds: ReadonlySet<string> = new Set([
  'no-leader',
  'several-clusters',
  'even-voters',
  'versions-differ',
  'silent',
  'not-ready',
  'fenced',
  'not-joined',
  'disk-nearly-full',
  'writes-limited',
  'memory-nearly-full',
  'memory-limited',
  'certificate-expires',
  'backup-failed',
  'route-overdue',
  'instance-omitted',
  'check-limited',
  'permissions-off',
]);

/** The part of the members' list that `status` has not reported already. */
export function listedNotes(
  listed: ProblemsListed | undefined,
  problems: readonly Readonly<Record<'kind' | 'message', string>>[],
  notes: readonly Note[],
): Note[] {
  const isReported = ({ kind, subject }: Problem): boolean => {
    const name = subject.service === '' ? subject.name || subject.member : serviceText(subject);
    const names = (message: string): boolean => ` ${message.replace(/[:,]/g, ' ')}`.includes(` ${name} `);
    return [...problems, ...notes].some((each) => each.kind.replace('replica-', '') === kind && names(each.message));
  };
  // A problem of a member explains the gap that it leaves.
  const gaps = problems.length === 0 && listed?.computedMs ? listed.gaps : [];
  return [
    ...openProblems(listed)
      .filter((each) => !ownKinds.has(each.kind) && !isReported(each))
      .map(({ evidence, kind, next, title }) => ({
        kind: kind as Note['kind'],
        message: evidence ? `${title}: ${evidence}` : title,
        next,
      })),
    ...gaps.map((message): Note => ({ kind: 'gap', message, next: 'see `rollcall problems`' })),
  ];
}

/** Returns no notes if the members are too old for these requests, or reject them. */
export async function notesOf(client: RollcallClient, signal: AbortSignal, nowMs: number): Promise<Note[]> {
  try {
    const { policies } = await client.listPolicies({ consistency: 'stale', signal });
    const { active, header, remotes } = await client.listRemotes({ signal });
    const overdue = policies.filter((policy) => isOverdue(policy, nowMs));
    return [
      ...overdue.map((policy): Note => {
        const message = `the route of ${serviceText(policy)} is ${reviewText(policy, nowMs)}, and still in force`;
        return {
          kind: 'route-overdue',
          message,
          next: `see ${commandFor('route', policy)}; set it again, or remove it`,
        };
      }),
      ...remotes.flatMap((remote) =>
        remoteProblems(remote, nowMs).map((trouble): Note => {
          const next = 'this cluster keeps working; see "When something is lost" in docs/operating/several-clusters.md';
          return {
            kind: 'remote',
            message: `cluster ${remote.name}, as member ${header.member} sees it: ${trouble}`,
            next,
          };
        }),
      ),
      ...active.map((report): Note => {
        const message = `calls to ${serviceText(report)} leave this cluster: ${fallbackLines(report)[0]}`;
        return { kind: 'fallback-active', message, next: `see why: ${commandFor('explain', report)}` };
      }),
    ];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [];
  }
}

/** @param reports The status of each member that responded. */
export function omissionNotes(reports: readonly { readonly omittedInstances: readonly string[] }[]): Note[] {
  return [...new Set(reports.flatMap(({ omittedInstances }) => omittedInstances))].map((text) => ({
    kind: 'instance-omitted',
    message: `DNS or xDS callers do not get instance ${text}`,
    next: 'see "Host names" in docs/guides/dns.md, or "TLS between services" in docs/guides/xds.md',
  }));
}

export function limitationNotes(reports: readonly { readonly checkLimitations: readonly string[] }[]): Note[] {
  return [...new Set(reports.flatMap(({ checkLimitations }) => checkLimitations))].map((message) => ({
    kind: 'check-limited',
    message,
    next: 'change the check, or run an agent on its machine; see docs/guides/consul.md',
  }));
}

/** Members with TLS are meant to be protected. Those that do not serve yet have not read the stored mode. */
export function permissionNotes(reports: readonly MemberReport[]): Note[] {
  const serving = reports.filter(({ role }) => role !== 'forming' && role !== 'starting');
  const open = serving.filter(
    ({ certificateExpiresMs, unenforced }) => certificateExpiresMs > 0 && unenforced === true,
  );
  if (open.length === 0) return [];
  const where = open.length === serving.length ? '' : ` on ${open.map(({ memberId }) => memberId).join(', ')}`;
  return [
    {
      kind: 'permissions-off',
      message: `permissions are not enforced${where}: every client may change every service and setting`,
      next: 'create roles, run `rollcall role enforce on`, and set auth.enforce; see docs/operating/access.md',
    },
  ];
}

export function outageNotes(outages: readonly ServiceOutage[]): Note[] {
  return outages.map((outage) => {
    const { expired, failing, hasDefaultPolicy, missing, registered } = outage;
    const facts = [
      ...(expired > 0 ? [`the leases of ${expired} of ${expired + registered} instances have expired`] : []),
      ...(missing > 0 ? [`fail-open keeps ${counted(missing, 'missing instance')} for callers`] : []),
      ...(failing > 0 ? [`callers get ${counted(failing, 'instance')} with a failing check`] : []),
    ];
    const steps = [
      `see ${commandFor('explain', outage)}`,
      ...(expired + missing > 0 ? ['check that the instances run and reach the members'] : []),
      ...(expired > 0 && hasDefaultPolicy
        ? [`if the service is stateless, ${commandFor('fail-open', outage, ' full')} protects its callers next time`]
        : []),
    ];
    const message = `${serviceText(outage)}: ${facts.join('; ')}`;
    return { kind: expired > 0 ? 'mass-expiry' : 'fail-open', message, next: steps.join('; ') };
  });
}

function commandFor(
  word: string,
  { namespace, service }: Pick<TrafficPolicy, 'namespace' | 'service'>,
  rest: string = '',
): string {
  return `\`rollcall ${word} ${service}${rest}${namespace === 'default' ? '' : ` --namespace ${namespace}`}\``;
}
