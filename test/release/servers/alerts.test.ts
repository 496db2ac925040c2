// The rules of cluster-configs/alerts.yaml fire when they should, and stay silent while a cluster is well. Prometheus
// takes each query of the dashboard.
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText } from '../../kit/project/project.ts';

interface Rules {
  readonly groups: readonly {
    readonly rules: readonly { readonly alert: string; readonly labels: { readonly severity: string } }[];
  }[];
}

const text = readText('cluster-configs/alerts.yaml');
const rules = (parse(text) as Rules).groups.flatMap((group) => group.rules);

/** Series by their names, with values in the notation of promtool: `0+60x40` rises by 60 a minute. */
type Series = Readonly<Record<string, string>>;

const ofMember = (id: string): string => `job="rollcall",instance="${id}"`;

const connected = (id: string, peer: string): string => `rollcall_peer_connected{${ofMember(id)},peer="${peer}"}`;

/** Three members that work, a of which leads. */
const well: Series = Object.fromEntries(
  ['a', 'b', 'c'].flatMap((id) => {
    const labels = ofMember(id);
    return [
      [`up{${labels}}`, '1x60'],
      [`rollcall_raft_has_leader{${labels}}`, '1x60'],
      [`rollcall_fenced{${labels}}`, '0x60'],
      [`rollcall_certificate_expires_timestamp_seconds{${labels}}`, id === 'c' ? '0x60' : '31536000x60'],
      [`rollcall_raft_commit_index{${labels}}`, '0+60000x60'],
      [`rollcall_raft_applied_index{${labels}}`, '0+60000x60'],
      [`rollcall_raft_leaderships_total{${labels}}`, id === 'a' ? '1x60' : '0x60'],
      [`rollcall_disk_free_bytes{${labels}}`, '80000000000x60'],
      // Member c has no schedule.
      [`rollcall_backup_interval_seconds{${labels}}`, id === 'c' ? '0x60' : '300x60'],
      [`rollcall_backup_timestamp_seconds{${labels}}`, id === 'c' ? '0x60' : '0+60x60'],
      [`rollcall_disk_write_seconds_bucket{${labels},file="log",le="0.01"}`, '0+600x60'],
      [`rollcall_disk_write_seconds_bucket{${labels},file="log",le="1"}`, '0+600x60'],
      [`rollcall_disk_write_seconds_bucket{${labels},file="log",le="+Inf"}`, '0+600x60'],
      [`rollcall_grpc_calls_total{${labels},method="Register",code="OK"}`, '0+600x60'],
      ...['a', 'b', 'c'].filter((peer) => peer !== id).map((peer) => [connected(id, peer), '1x60'] as const),
    ];
  }),
);

/** What members report of the service web. */
function web(ids: string, registered: number, callable: number, degraded: 0 | 1 = 0): Series {
  const series = Array.from(ids, (id): readonly (readonly [string, string])[] => {
    const labels = `job="rollcall-services",instance="${id}",namespace="default",service="web"`;
    return [
      [`rollcall_service_instances{${labels}}`, `${registered}x60`],
      [`rollcall_service_callable_instances{${labels}}`, `${callable}x60`],
      [`rollcall_service_degraded{${labels}}`, `${degraded}x60`],
    ];
  });
  return Object.fromEntries<string>(series.flat());
}

/** What a gateway reports of the service web. */
function gateway(instances: number, avoided: number, failed: number): Series {
  const labels = 'job="rollcall-gateway",instance="g",service="web"';
  return {
    [`rollcall_gateway_instances{${labels}}`]: `${instances}x60`,
    [`rollcall_gateway_avoided_instances{${labels}}`]: `${avoided}x60`,
    [`rollcall_gateway_calls_total{${labels},status="200"}`]: '0+600x60',
    [`rollcall_gateway_calls_total{${labels},status="502"}`]: `0+${failed}x60`,
  };
}

/** What a process of a sync reports. */
function sync(instance: string, active: string, age: string): Series {
  const labels = `job="rollcall-sync",instance="${instance}",registry="consul"`;
  return {
    [`rollcall_sync_active{${labels}}`]: active,
    [`rollcall_sync_age_seconds{${labels},direction="import"}`]: age,
  };
}

/** What both jobs report of the only critical problem. */
function problem(kind: string, where: string, silenced: boolean): Series {
  const series = ['a', 'b', 'c'].flatMap((id): (readonly [string, string])[] => {
    const labels = `instance="${id}",kind="${kind}",severity="critical"`;
    return [
      [`rollcall_problems{job="rollcall",${labels}}`, '1x60'],
      [`rollcall_silenced_problems{job="rollcall",${labels}}`, silenced ? '1x60' : '_x60'],
      [`rollcall_open_problems{job="rollcall-services",${labels},${where},silenced="${silenced}"}`, '1x60'],
    ];
  });
  return Object.fromEntries(series);
}

const ofWeb = 'namespace="default",service="web"';
const a = ofMember('a');
const leaderless = Object.fromEntries(
  ['a', 'b', 'c'].map((id) => [`rollcall_raft_has_leader{${ofMember(id)}}`, '0x60']),
);

const withoutA: Series = {
  [connected('a', 'b')]: '_x60',
  [connected('a', 'c')]: '_x60',
  [connected('b', 'a')]: '0x60',
  [connected('c', 'a')]: '0x60',
};

/** What is wrong, and the alerts that it causes, each with how often. */
const cases: readonly (readonly [string, Series, readonly string[]])[] = [
  ['all is well', {}, []],
  ['nobody leads', leaderless, ['RollcallNoLeader']],
  ['a member does not answer', { ...withoutA, [`up{${a}}`]: '0x60' }, ['RollcallMemberDown']],
  ['a pod is gone, and its target with it', { ...withoutA, [`up{${a}}`]: '_x60' }, ['RollcallMemberMissing']],
  ['a member reaches no other one', { [connected('a', 'b')]: '0x60', [connected('a', 'c')]: '0x60' }, []],
  ['a member hears no leader', { [`rollcall_raft_has_leader{${a}}`]: '0x60' }, ['RollcallMemberCutOff']],
  ['a member is fenced', { [`rollcall_fenced{${a}}`]: '1x60' }, ['RollcallMemberFenced']],
  [
    'the states are split',
    { [`rollcall_state_hash_mismatches_total{${a},kind="split"}`]: '1x60' },
    ['RollcallStatesSplit'],
  ],
  ['a member applies nothing', { [`rollcall_raft_applied_index{${a}}`]: '0x60' }, ['RollcallMemberBehind']],
  ['a disk is nearly full', { [`rollcall_disk_free_bytes{${a}}`]: '1000000000x60' }, ['RollcallDiskNearlyFull']],
  [
    'a cluster and its successor both run',
    { [`rollcall_other_cluster_heard_total{${a}}`]: '0+1x60' },
    ['RollcallTwoClusters'],
  ],
  ['another cluster is unreachable', { [`rollcall_remotes_troubled{${a}}`]: '1x60' }, ['RollcallRemoteFails']],
  ['too few disks have room', { [`rollcall_writes_limited{${a}}`]: '1x60' }, ['RollcallWritesLimited']],
  [
    'memory is nearly full',
    { [`rollcall_memory_used_bytes{${a}}`]: '9x60', [`rollcall_memory_budget_bytes{${a}}`]: '10x60' },
    ['RollcallMemoryNearlyFull'],
  ],
  [
    'there is no memory budget',
    { [`rollcall_memory_used_bytes{${a}}`]: '9x60', [`rollcall_memory_budget_bytes{${a}}`]: '0x60' },
    [],
  ],
  ['memory is full', { [`rollcall_memory_limited{${a}}`]: '1x60' }, ['RollcallMemoryLimited']],
  ['backups fail', { [`rollcall_backup_timestamp_seconds{${a}}`]: '0x60' }, ['RollcallBackupOverdue']],
  [
    'a disk is slow',
    { [`rollcall_disk_write_seconds_bucket{${a},file="log",le="0.01"}`]: '0+300x60' },
    ['RollcallDiskSlow'],
  ],
  ['leadership wanders', { [`rollcall_raft_leaderships_total{${a}}`]: '0+1x60' }, ['RollcallLeaderChanges']],
  [
    'calls are refused',
    { [`rollcall_grpc_calls_total{${a},method="Register",code="RESOURCE_EXHAUSTED"}`]: '0+5x60' },
    ['RollcallOverloaded'],
  ],
  [
    "Consul's blocking queries are rejected",
    { [`rollcall_quota_rejections_total{${a},quota="consul_blocking_queries"}`]: '0+5x60' },
    ['RollcallOverloaded'],
  ],
  [
    'a certificate expires',
    // The time of the tests begins at 0.
    { [`rollcall_certificate_expires_timestamp_seconds{${a}}`]: '86400x60' },
    ['RollcallCertificateExpires'],
  ],
  [
    'a certificate for a week is new',
    {
      [`rollcall_certificate_valid_from_timestamp_seconds{${a}}`]: '1x60',
      [`rollcall_certificate_expires_timestamp_seconds{${a}}`]: '604800x60',
    },
    [],
  ],
  [
    'a certificate for a week has a day left',
    {
      [`rollcall_certificate_valid_from_timestamp_seconds{${a}}`]: '-518400x60',
      [`rollcall_certificate_expires_timestamp_seconds{${a}}`]: '86400x60',
    },
    ['RollcallCertificateExpires'],
  ],
  ['most leases of a service expire', { [`rollcall_mass_expiry_services{${a}}`]: '1x60' }, ['RollcallMassExpiry']],
  ['instances stay missing', { [`rollcall_missing_instances{${a}}`]: '3x60' }, ['RollcallInstancesMissing']],
  [
    'a critical problem is open',
    { [`rollcall_problems{${a},severity="critical"}`]: '1x60' },
    ['RollcallCriticalProblem'],
  ],
  ['a warning is open', { [`rollcall_problems{${a},severity="warning"}`]: '1x60' }, ['RollcallProblem']],
  ['a notice is open', { [`rollcall_problems{${a},severity="notice"}`]: '1x60' }, []],
  ['both jobs report a problem', problem('service-down', ofWeb, false), ['RollcallCriticalProblem']],
  ['an outage is silenced', { ...web('abc', 0, 0), ...problem('service-down', ofWeb, true) }, []],
  ['failing checks are silenced', { ...web('abc', 4, 0, 1), ...problem('service-down', ofWeb, true) }, []],
  ['lost instances are silenced', { ...web('abc', 4, 1), ...problem('instances-down', ofWeb, true) }, []],
  [
    'another problem of a service is silenced',
    { ...web('abc', 0, 0), ...problem('calls-slow', ofWeb, true) },
    ['RollcallServiceNotCallable'],
  ],
  [
    'only /metrics is scraped, and the warning is silenced',
    {
      [`rollcall_problems{${a},severity="warning"}`]: '1x60',
      [`rollcall_silenced_problems{${a},severity="warning"}`]: '1x60',
    },
    [],
  ],
  [
    'only /metrics is scraped, and one of two warnings is silenced',
    {
      [`rollcall_problems{${a},severity="warning"}`]: '2x60',
      [`rollcall_silenced_problems{${a},severity="warning"}`]: '1x60',
    },
    ['RollcallProblem'],
  ],
  ['half of a service can be called', web('abc', 4, 2), []],
  ['less of a service can be called', web('abc', 4, 1), ['RollcallServiceHalfCallable']],
  ['a service has no instance any more', web('abc', 0, 0), ['RollcallServiceNotCallable']],
  ['a service is drained', web('abc', 4, 0), ['RollcallServiceNotCallable']],
  ['a service fails its checks', web('abc', 4, 0, 1), ['RollcallServiceDegraded']],
  ['a member that is cut off does not know that a service works', { ...web('ab', 4, 4), ...web('c', 4, 0) }, []],
  [
    'a member that is cut off does not know that a service has gone',
    { ...web('ab', 0, 0), ...web('c', 4, 4) },
    ['RollcallServiceNotCallable'],
  ],
  ['a sync works, and another one waits', { ...sync('s', '1x60', '20x60'), ...sync('t', '0x60', '_x60') }, []],
  ['a sync copies nothing', sync('s', '1x60', '0+60x60'), ['RollcallSyncStale']],
  ['the only sync has died', sync('s', '1x5 stale', '20x5 stale'), ['RollcallSyncStale']],
  ['a gateway works', gateway(3, 0, 6), []],
  ['calls through a gateway fail', gateway(3, 0, 60), ['RollcallGatewayCallsFail']],
  ['a gateway has nothing to call', gateway(0, 0, 0), ['RollcallGatewayNoInstance']],
  ['a gateway avoids an instance', gateway(3, 1, 0), ['RollcallGatewayAvoidsInstances']],
  [
    'no member reports services',
    Object.fromEntries(['a', 'b', 'c'].map((id) => [`up{job="rollcall-services",instance="${id}"}`, '0x60'])),
    ['RollcallServicesUnseen'],
  ],
];

it('has a case for each alert', () => {
  expect(new Set(cases.flatMap(([, , alerts]) => alerts))).toEqual(new Set(rules.map(({ alert }) => alert)));
});

it('promtool accepts the rules, and exactly the expected alerts fire', (context) => {
  if (spawnSync('promtool', ['--version']).status !== 0) context.skip('needs promtool, of the package prometheus');
  const tests = cases.map(([name, series, alerts]) => ({
    name,
    interval: '1m',
    input_series: Object.entries({ ...well, ...series }).map(([each, values]) => ({ series: each, values })),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '30m',
        exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
      },
    ],
  }));
  const file = { rule_files: ['rules.yaml'], evaluation_interval: '1m', tests };
  const run = promtool(['test', 'rules', 'tests.yaml'], { 'rules.yaml': text, 'tests.yaml': JSON.stringify(file) });
  expect(run).toEqual([expect.stringMatching(/SUCCESS\s*$/), 0]);
});

it.for([
  ['RollcallCriticalProblem', 'critical', 'a critical problem'],
  ['RollcallProblem', 'warning', 'a problem'],
] as const)('%s names the service or member, or else the kind', ([alertname, severity, what], context) => {
  if (spawnSync('promtool', ['--version']).status !== 0) context.skip('needs promtool, of the package prometheus');
  const series = {
    ...problem('service-down', ofWeb, false),
    ...problem('fenced', 'member="c"', false),
    ...problem('calls-fail', ofWeb, true),
    [`rollcall_problems{${a},kind="unseen",severity="critical"}`]: '1x60',
    'rollcall_problems{job="other",kind="service-down",severity="critical"}': '1x60',
  };
  const alert = (kind: string, whom: string, labels: object = {}): object => ({
    exp_labels: { job: 'rollcall', kind, severity, ...labels },
    exp_annotations: { summary: `Rollcall lists ${what} of the kind ${kind}${whom}. Run rollcall problems.` },
  });
  const alerts = [
    alert('service-down', ' for default/web', { namespace: 'default', service: 'web' }),
    alert('fenced', ' for member c', { member: 'c' }),
    alert('unseen', ''),
    alert('service-down', '', { job: 'other' }),
  ];
  const test = {
    interval: '1m',
    input_series: Object.entries(series).map(([each, values]) => ({
      series: each.replace('critical', severity),
      values,
    })),
    alert_rule_test: [{ alertname, eval_time: '30m', exp_alerts: alerts }],
  };
  const file = JSON.stringify({ rule_files: ['rules.yaml'], tests: [test] });
  const run = promtool(['test', 'rules', 'tests.yaml'], { 'rules.yaml': text, 'tests.yaml': file });
  expect(run).toEqual([expect.stringMatching(/SUCCESS\s*$/), 0]);
});

/** What promtool says in a folder with these files, and its exit code. */
function promtool(args: readonly string[], files: Readonly<Record<string, string>>): [string, number | null] {
  const scratch = new Scratch();
  for (const [name, content] of Object.entries(files)) scratch.write(name, content);
  const { stdout, stderr, status } = spawnSync('promtool', args, { cwd: scratch.path, encoding: 'utf8' });
  return [stdout + stderr, status];
}

it('the manual gives a meaning and a remedy for exactly the defined alerts', () => {
  const sections = [...readText('docs/operating/alerts.md').matchAll(/^### (Rollcall\w+)\n\n[^#\n].+\n\n[^#\n].+$/gm)];
  expect(new Set(sections.map(([, alert]) => alert))).toEqual(new Set(rules.map(({ alert }) => alert)));
  expect(sections).toHaveLength(rules.length);
});

it('promtool accepts the configuration under "What to monitor", with the jobs that the rules expect', (context) => {
  if (spawnSync('promtool', ['--version']).status !== 0) context.skip('needs promtool, of the package prometheus');
  const [, config = ''] = /^```yaml\n(.*?)^```$/ms.exec(readText('docs/operating/metrics.md')) ?? [];
  const run = promtool(['check', 'config', '--syntax-only', 'prometheus.yml'], { 'prometheus.yml': config });
  expect(run).toEqual([expect.stringContaining('SUCCESS'), 0]);
  const expected = [...readText('cluster-configs/alerts.yaml').matchAll(/\bjob="([\w-]+)"/g)].map(([, job]) => job);
  expect(new Set([...config.matchAll(/job_name: (.+)/g)].map(([, job]) => job))).toEqual(new Set(expected));
});

interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets: readonly { readonly expr: string }[] }[];
}

function queriesOf(name: string): string[] {
  const { panels } = JSON.parse(readText(`cluster-configs/${name}`)) as Dashboard;
  return panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
}

it.each(['grafana.json', 'gateway-grafana.json'])('%s has data at any scrape interval', (name) => {
  // A rate over a fixed time is empty if only one reading falls into it.
  expect(queriesOf(name).filter((expr) => /\[\d/.test(expr))).toEqual([]);
});

it.for([
  ['grafana.json', 15],
  ['gateway-grafana.json', 6],
] as const)('promtool accepts each query of %s', ([name, queriesMin], context) => {
  if (spawnSync('promtool', ['--version']).status !== 0) context.skip('needs promtool, of the package prometheus');
  const { panels } = JSON.parse(readText(`cluster-configs/${name}`)) as Dashboard;
  expect(panels.every(({ targets }) => targets.length > 0)).toBe(true);
  const queries = queriesOf(name);
  expect(queries.length).toBeGreaterThanOrEqual(queriesMin);
  // Grafana puts the interval in.
  const recorded = queries.map((expr, i) => ({
    record: `query_${i}`,
    expr: expr.replaceAll('$__rate_interval', '1m'),
  }));
  const file = JSON.stringify({ groups: [{ name: 'dashboard', rules: recorded }] });
  const run = promtool(['check', 'rules', 'queries.yaml'], { 'queries.yaml': file });
  expect(run).toEqual([expect.stringContaining(`${queries.length} rules found`), 0]);
});
