import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

const header = { revision: 123_456, member: 'a' };
const instances = ['up', 'draining'].map((status, i) => ({
  spec: {
    service: 'checkout',
    id: `checkout-${i}`,
    endpoints: [{ name: 'main', protocol: 'grpc', address: '10.0.12.117', port: 50_051 }],
    version: '1.12.0',
    status: status === 'up' ? v1.InstanceStatus.INSTANCE_STATUS_UP : v1.InstanceStatus.INSTANCE_STATUS_DRAINING,
    locality: { region: 'eu-1', zone: 'eu-1a' },
    tags: ['blue', 'canary'],
    weight: 100,
  },
  meta: { incarnation: 123_000 + i, leaseId: 4_711 + i },
}));
const services = [{ service: 'shop.checkout.payments', instances: 12_345, modifyRevision: 1_234_567 }];
const listed = [
  { memberId: 'member-1', kind: v1.MemberKind.MEMBER_KIND_VOTER },
  { memberId: 'member-2', kind: v1.MemberKind.MEMBER_KIND_OUTGOING },
  { memberId: 'member-3', kind: v1.MemberKind.MEMBER_KIND_LEARNER, autoPromote: true },
];

describe('a table', () => {
  let member: FakeMember;

  beforeEach(async () => {
    member = await FakeMember.start({
      unary: (method) => {
        if (method === 'discover') return v1.DiscoverResponse.encode({ header, known: true, instances });
        if (method === 'listServices') return v1.ListServicesResponse.encode({ header, services });
        if (method === 'status') return v1.StatusResponse.encode(status());
        if (method === 'listProblems') return v1.ListProblemsResponse.encode({ computedMs: 1 });
        return v1.ListMembersResponse.encode({ membership: { clusterId: 'c1', members: recorded } });
      },
    });
    vi.stubEnv('ROLLCALL_SERVER', member.address);
  });

  afterEach(() => void vi.unstubAllEnvs());

  const recorded = listed.map((each) => ({
    ...each,
    directoryId: 'd'.repeat(32),
    peerAddress: '10.0.12.117:7401',
  }));

  function status() {
    const members = listed.map(({ memberId, kind }, i) => ({
      memberId,
      kind,
      clientAddress: i === 0 ? member.address : '',
      reachable: true,
      lastContactMs: 12_345,
      matchIndex: 1_234_000,
    }));
    const role = v1.MemberRole.MEMBER_ROLE_LEADER;
    const indexes = { commitIndex: 1_234_567, appliedIndex: 1_234_560, revision: 1_234_567 };
    const program = { version: '0.12.0', featureLevel: 2, featureLevelMax: 3 };
    const diskFreeBytes = 123 * 2 ** 30;
    return { clusterId: 'c1', memberId: 'member-1', role, term: 12, ...indexes, ...program, diskFreeBytes, members };
  }

  it.each([
    [['discover', 'checkout'], 3],
    [['services'], 2],
    [['cluster', 'status'], 4],
    [['cluster', 'members'], 4],
    [['top', '--once', '--interval', '10ms'], 8],
  ])('of %j fits 80 columns for ordinary names', async (args, lineCount) => {
    const lines = (await cli(...args)).stdout.trimEnd().split('\n');
    expect(lines).toHaveLength(lineCount);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
  });

  it('has all columns with --wide', async () => {
    const [titles, first] = (await cli('discover', 'checkout', '--wide')).stdout.split('\n');
    expect(titles?.split(/ {2,}/)).toEqual([
      'ID',
      'ENDPOINTS',
      'STATUS',
      'VERSION',
      'WEIGHT',
      'REGION/ZONE',
      'TAGS',
      'LEASE ID',
      'INCARNATION',
    ]);
    expect(first?.split(/ {2,}/).slice(4)).toEqual(['100', 'eu-1/eu-1a', 'blue,canary', '4711', '123000']);
  });
});
