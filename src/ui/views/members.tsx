import { expiryWarning } from '../../domain/security/certificate-age.ts';
import { formatAge } from '../../base/text/duration.ts';
import { isDenied } from '../data/api.ts';
import type { Live } from '../data/hooks.ts';
import { Card, Page } from '../components/page.tsx';
import { Badge, ProblemList, StatusIcon } from '../components/status.tsx';
import { Table } from '../components/table.tsx';
import type { Problem } from '../data/problems.ts';
import { counted } from '../data/text.ts';

export interface StatusJson {
  readonly memberId: string;
  readonly leaderId: string;
  readonly revision: string;
  readonly memoryLimited: boolean;
  readonly fenced: boolean;
  readonly waitingFor: string;
  readonly version: string;
  readonly certificateExpiresMs: string;
  readonly certificateValidFromMs?: string;
  readonly diskFreeBytes: string;
  readonly members: readonly {
    readonly memberId: string;
    readonly peerAddress: string;
    readonly clientAddress: string;
    readonly reachable: boolean;
    readonly lastContactMs: string;
    readonly kind: string;
    readonly readReplica?: boolean;
  }[];
}

const diskFreeMin = 1024 ** 3;

export function memberProblems(status: StatusJson | undefined): readonly Problem[] {
  if (status === undefined) return [];
  const { certificateExpiresMs, diskFreeBytes, fenced, leaderId, memberId, members, waitingFor } = status;
  const found: Problem[] = [];
  const add = (isTrue: boolean, title: string, detail: string): void => {
    if (isTrue) found.push({ tone: 'bad', cause: 'Cluster', title, detail, link: '#/members' });
  };
  add(leaderId === '', 'There is no leader: nothing can be written.', 'Start the members that do not respond.');
  for (const { memberId: id, reachable } of members) {
    add(!reachable, `Member ${id} does not respond.`, 'Start it again. If it is lost for good, replace it.');
  }
  add(fenced, `Member ${memberId} has diverged from the majority.`, 'Wait while it copies the state from the leader.');
  add(waitingFor !== '', `Member ${memberId} waits for ${waitingFor}.`, 'Start the members that do not respond.');
  const expiresMs = Number(certificateExpiresMs);
  const validFromMs = Number(status.certificateValidFromMs ?? 0);
  const isOld = expiresMs > 0 && expiryWarning({ expiresMs, validFromMs }, Date.now()) !== undefined;
  add(isOld, `The certificate of member ${memberId} expires soon.`, 'Renew it.');
  add(Number(diskFreeBytes) < diskFreeMin, `The disk of member ${memberId} is nearly full.`, 'Free some space.');
  add(status.memoryLimited, 'The memory budget is used up: new data is rejected.', 'Remove data, or raise the budget.');
  return found;
}

/** The health of the cluster, beside every view. */
export function MembersLine({ trouble, value }: Live<StatusJson>) {
  const problem = trouble?.message ?? memberProblems(value)[0]?.title;
  if (isDenied(trouble) || (value ?? problem) === undefined) return null;
  return (
    <a href="#/members">
      <StatusIcon tone={problem === undefined ? 'good' : 'bad'} />
      {problem ?? `Healthy: ${counted(value?.members.length ?? 0, 'member')}, leader ${value?.leaderId}`}
    </a>
  );
}

type Member = StatusJson['members'][number];

export function roleOf({ kind, memberId, readReplica }: Member, { leaderId }: StatusJson): string {
  if (memberId === leaderId) return 'leader';
  return readReplica ? 'read replica' : kind.replace('MEMBER_KIND_', '').toLowerCase();
}

function MemberState({ lastContactMs, reachable }: Member) {
  return reachable ? (
    <Badge tone="good">Healthy</Badge>
  ) : (
    <Badge tone="bad">Silent for {formatAge(Number(lastContactMs))}</Badge>
  );
}

/** The members, as the one that serves the page sees them. */
export function Members(live: Live<StatusJson>) {
  const { value } = live;
  const summary =
    value && `As member ${value.memberId} sees them · version ${value.version} · revision ${value.revision}`;
  return (
    <Page
      title="Members"
      summary={summary}
      live={live}
      commands={['rollcall status', 'rollcall cluster status --wide']}
    >
      <ProblemList problems={memberProblems(value)} />
      {value && (
        <Card>
          <Table
            label="Members"
            rows={value.members}
            keyOf={({ memberId }) => memberId}
            empty="This member has not joined a cluster yet."
            columns={[
              { title: 'Member', cell: ({ memberId }) => memberId },
              { title: 'Status', cell: (member) => <MemberState {...member} /> },
              { title: 'Role', cell: (member) => roleOf(member, value) },
              { title: 'Client address', cell: ({ clientAddress }) => clientAddress },
              { title: 'Peer address', cell: ({ peerAddress }) => peerAddress, isOptional: true },
            ]}
          />
        </Card>
      )}
    </Page>
  );
}
