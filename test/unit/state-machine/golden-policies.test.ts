// The formats of policies and of the marks of routes, as in golden.test.ts.
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import {
  encodePolicyCommand,
  type PolicyCommand,
  policyHistory,
  policyOf,
  revisionToConfirm,
  trustName,
} from '../../../src/core/state-machine/tables/policy-table.ts';
import { encodeRunCommand, runsOf } from '../../../src/core/state-machine/tables/run-table.ts';
import { encodeSeenCommand, seenCallersOf } from '../../../src/core/state-machine/tables/seen-table.ts';
import { routeMarkOf, warmUpMarkOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { reasonsOf } from '../../../src/domain/call-reasons.ts';
import { registerBody } from '../../kit/doubles/registry-driver.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, reload } from '../../kit/support/state-machine/driver.ts';

it('golden files for policies (feature level 8)', () => {
  const web = { namespace: 'default', service: 'web' };
  const changes: Readonly<Record<string, PolicyCommand>> = {
    tls: {
      kind: 'set',
      ...web,
      policy: { kind: 'tls', trust: 'ca', certificate: 'own', names: ['web', 'spiffe://a/web'] },
    },
    route: {
      kind: 'set',
      ...web,
      policy: { kind: 'route', shares: [{ version: 'v2', percent: 10 }], reviewAfterMs: 1_000 },
    },
    remote: {
      kind: 'set',
      namespace: '',
      service: 'eu',
      policy: { kind: 'remote', servers: ['a:1', 'b:1'], ca: 'PEM', gateway: 'g:2' },
    },
    fallback: { kind: 'set', ...web, policy: { kind: 'fallback', clusters: ['eu', 'us'], atLeast: 5 } },
    // The route is in force, so it stays.
    forget: { kind: 'forget-route', ...web },
  };
  const commands = new Map(Object.entries(changes).map(([key, each]) => [key, encodePolicyCommand(each)]));
  const driver = new Driver();
  driver.raiseLevel(8);
  for (const command of golden('policies-v8.hex', commands).values()) {
    driver.apply({ kind: 'change-table', table: 'policies', command });
  }
  for (const id of ['v1', 'v2']) driver.apply(registerBody({ ...web, id }, id));
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(golden('state-policies-v8.hex', new Map(records)), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  expect(policyHistory(state.table('policies'), web).map(({ policy }) => policy.kind)).toEqual([
    'fallback',
    'route',
    'tls',
  ]);
  expect(['v1', 'v2'].map((id) => routeMarkOf(must(state.view('default', 'web', id), id)))).toEqual([
    { percent: 90, named: false },
    { percent: 10, named: true },
  ]);
});

it('golden files for guards, zones and warm-up (feature level 10)', () => {
  const web = { namespace: 'default', service: 'web' };
  const guard = {
    version: 'v2',
    reporters: ['token:shop'],
    steps: [5, 100],
    stepTimeMs: 120_000,
    minCalls: 100,
    needsCheck: false,
    state: 'rolled-back',
    former: [{ version: 'v0', percent: 0 }],
    startTimeMs: 1_000_000,
    evidence: 'all calls failed',
  } as const;
  const route = { kind: 'route', shares: [{ version: 'v2', percent: 0 }], reviewAfterMs: 1_000, guard } as const;
  const changes: Readonly<Record<string, PolicyCommand>> = {
    'warm-up': { kind: 'set', ...web, policy: { kind: 'warm-up', durationMs: 60_000 } },
    zones: { kind: 'set', ...web, policy: { kind: 'zones', mode: 1 } },
    guard: { kind: 'set-if', ...web, policy: route, revision: 0 },
    outdated: { kind: 'set-if', ...web, policy: { ...route, guard: undefined }, revision: 0 },
  };
  const commands = new Map(Object.entries(changes).map(([key, each]) => [key, encodePolicyCommand(each)]));
  const driver = new Driver();
  driver.raiseLevel(10);
  for (const command of golden('policies-v10.hex', commands).values()) {
    driver.apply({ kind: 'change-table', table: 'policies', command });
  }
  driver.apply(registerBody({ ...web, id: 'v1' }, 'v1'), {}, { elapsedMs: 7 });
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(golden('state-policies-v10.hex', new Map(records)), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  expect(policyHistory(state.table('policies'), web).map(({ policy }) => policy)).toEqual([
    route,
    { kind: 'zones', mode: 1 },
    { kind: 'warm-up', durationMs: 60_000 },
  ]);
  expect(warmUpMarkOf(must(state.view('default', 'web', 'v1'), 'v1'))).toEqual({ percent: 10, startMs: 7 });
});

it('golden files for roots, rules and seen callers (feature level 10)', () => {
  const web = { namespace: 'default', service: 'web' };
  const [identity, shop] = ['spiffe://a/web', 'spiffe://a/shop'];
  const rule = {
    kind: 'callers',
    mode: 'enforce',
    identity,
    callers: [shop],
    serverName: 'web.a',
    clusterId: 'c',
  } as const;
  const trust = { kind: 'trust', roots: ['NEW', 'OLD'], domain: 'a', lifetimeMs: 60_000, clusterId: 'c' } as const;
  const later = { proof: 'identity', name: shop, timeMs: 9, rejected: false } as const;
  const plaintext = { proof: 'plaintext', name: '10.0.0.1', timeMs: 7, rejected: true } as const;
  const commands = new Map([
    ['policies/rule', encodePolicyCommand({ kind: 'set-if', ...web, policy: rule, revision: 0 })],
    ['policies/trust', encodePolicyCommand({ kind: 'set-if', ...trustName, policy: trust, revision: 0 })],
    ['seen/later', encodeSeenCommand({ target: 'default/web', callers: [later] })],
    ['seen/earlier', encodeSeenCommand({ target: 'default/web', callers: [{ ...later, timeMs: 5 }, plaintext] })],
  ]);
  const driver = new Driver();
  driver.raiseLevel(10);
  for (const [key, command] of golden('identities-v10.hex', commands)) {
    driver.apply({ kind: 'change-table', table: key.split('/')[0] ?? '', command });
  }
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(golden('state-identities-v10.hex', new Map(records)), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  const policies = state.table('policies');
  expect([policyOf(policies, 'callers', web)?.policy, policyOf(policies, 'trust', trustName)?.policy]).toEqual([
    rule,
    trust,
  ]);
  expect(seenCallersOf(state.table('seen'), 'default/web')).toEqual([later, plaintext]);
});

it('golden files for the baseline of a guard (feature level 11)', () => {
  const web = { namespace: 'default', service: 'web' };
  const baseline = {
    versions: ['v1', ''],
    calls: {
      calls: 600,
      errors: 15,
      clientErrors: 21,
      latency: { first: 13, counts: [500, 0, 85] },
      reasons: reasonsOf((_, i) => i + 1),
    },
  };
  const steps = {
    steps: [5, 100],
    stepTimeMs: 120_000,
    minCalls: 100,
    needsCheck: false,
    former: [],
    startTimeMs: 1_000_000,
  };
  const guard = { version: 'v2', reporters: [], state: 'watching', evidence: '', baseline, ...steps } as const;
  const policy = { kind: 'route', shares: [{ version: 'v2', percent: 5 }], reviewAfterMs: 1_000, guard } as const;
  const commands = new Map([['guard', encodePolicyCommand({ kind: 'set-if', ...web, policy, revision: 0 })]]);
  const driver = new Driver();
  driver.raiseLevel(11);
  for (const command of golden('policies-v11.hex', commands).values())
    driver.apply({ kind: 'change-table', table: 'policies', command });
  const { state } = reload(golden('state-policies-v11.hex', new Map(driver.flush())), driver.state.position);
  expect(policyOf(state.table('policies'), 'route', web)?.policy).toEqual(policy);
});

it('golden files for a guard that needs a check (feature level 12)', () => {
  const web = { namespace: 'default', service: 'web' };
  const calls = {
    calls: 6,
    errors: 1,
    clientErrors: 2,
    latency: { first: 13, counts: [5] },
    reasons: reasonsOf((_, i) => i),
  };
  const steps = { steps: [5, 100], stepTimeMs: 120_000, minCalls: 100, needsCheck: true, former: [], startTimeMs: 1 };
  const guard = {
    version: 'v2',
    reporters: [],
    state: 'watching',
    evidence: '',
    baseline: { versions: ['v1'], calls },
    ...steps,
  } as const;
  const policy = { kind: 'route', shares: [{ version: 'v2', percent: 5 }], reviewAfterMs: 1_000, guard } as const;
  const commands = new Map([['guard', encodePolicyCommand({ kind: 'set-if', ...web, policy, revision: 0 })]]);
  const driver = new Driver();
  driver.raiseLevel(12);
  for (const command of golden('policies-v12.hex', commands).values())
    driver.apply({ kind: 'change-table', table: 'policies', command });
  const { state } = reload(golden('state-policies-v12.hex', new Map(driver.flush())), driver.state.position);
  expect(policyOf(state.table('policies'), 'route', web)?.policy).toEqual(policy);
});

it('golden files for runs and the changes that they confirm (feature level 11)', () => {
  const web = { namespace: 'default', service: 'web' };
  const rule = { kind: 'callers', mode: 'enforce', identity: 'i', serverName: 'n', clusterId: 'c' } as const;
  const allow = (...callers: string[]) => encodePolicyCommand({ kind: 'set', ...web, policy: { ...rule, callers } });
  const [kept, ended] = [
    { key: 'web-1 10.0.0.1:80 r', program: 'web-1', revision: 2, untilMs: 0 },
    { key: 'web-2', program: 'web-2', revision: 1, untilMs: 9 },
  ];
  const commands = new Map([
    ['policies/first', allow('a', 'b')],
    ['policies/withdrawn', allow('a')],
    ['policies/allowed', allow('a', 'c')],
    ['runs/stored', encodeRunCommand({ ...web, stored: [kept, ended], removed: [] })],
    ['runs/removed', encodeRunCommand({ ...web, stored: [], removed: ['web-2', 'unknown'] })],
  ]);
  const driver = new Driver();
  driver.raiseLevel(11);
  const start = driver.state.position.revision;
  for (const [key, command] of golden('runs-v11.hex', commands)) {
    driver.apply({ kind: 'change-table', table: key.split('/')[0] ?? '', command });
  }
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(golden('state-runs-v11.hex', new Map(records)), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  expect(revisionToConfirm(state.table('policies'), 'callers', web)).toBe(start + 2);
  expect(runsOf(state.table('runs'), web)).toEqual([kept]);
});
