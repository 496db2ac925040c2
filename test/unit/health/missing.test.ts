import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { countMissing, missingOf, missingTableName } from '../../../src/core/state-machine/tables/missing-table.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { parseSetPolicy } from '../../../src/registry/api/traffic/parse-policies.ts';
import { parseExplain, parseResolve } from '../../../src/registry/api/traffic/parse-traffic.ts';
import { missingLimits } from '../../../src/registry/health/missing/limits.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { outageNotes } from '../../../src/cli/cluster/status-notes.ts';

const { v1 } = rollcall;
const { CHECK_FAILURE_STATUS: badStatus, CHECK_FAILURE_TIMEOUT: timeout } = v1.CheckFailure;
const root = { actor: 'root', origin: '10.0.0.9:1' };
const web = { namespace: 'default', service: 'web' };
const ttlMs = 2_000;
const roundMs = missingLimits.checkIntervalMs + 2_000;
type Spec = rollcall.v1.InstanceSpec.$Properties;
let cluster: ConsulCluster;

beforeEach(async () => {
  cluster = await ConsulCluster.started();
  await setPolicy({ service: '*', failOpen: { mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } });
});
afterEach(() => cluster.stop());

const services = () => must(cluster.services.get(cluster.follower), 'the follower');
const table = () => cluster.replica(cluster.follower).state.table(missingTableName);
const states = () => Array.from(missingOf(table(), web), ({ name, state }) => `${name.id} ${state}`);

function setPolicy(policy: rollcall.v1.SetPolicyRequest.$Properties) {
  const request = parseSetPolicy(v1.SetPolicyRequest.encode({ ...web, ...policy }).finish());
  return cluster.outcome(services().traffic.setPolicy(request, root));
}

/** @param leaseMs 0: persistent. Nobody renews the lease. */
function register(port: number, leaseMs: number, fields: Spec = {}) {
  const name = {
    namespace: fields.namespace ?? 'default',
    service: fields.service ?? 'web',
    id: fields.id ?? `i${port}`,
  };
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }];
  const spec = v1.InstanceSpec.encode({ ...name, endpoints, ...fields }).finish();
  const lifetime = leaseMs === 0 ? ({ kind: 'persistent' } as const) : ({ kind: 'ttl', ttlMs: leaseMs } as const);
  const body = { kind: 'register', name, spec, lifetime, ifAbsent: false, ifIncarnation: 0 } as const;
  return cluster.outcome(cluster.execute(cluster.follower, body));
}

async function expire(ports: readonly number[], fields: Spec = {}) {
  for (const port of ports) await register(port, ttlMs, fields);
  await cluster.run(ttlMs + roundMs);
}

const queryOf = (query: rollcall.v1.ResolveRequest.$Properties = {}) =>
  parseResolve(v1.ResolveRequest.encode({ ...web, ...query }).finish());
const resolve = (query?: rollcall.v1.ResolveRequest.$Properties) =>
  cluster.outcome(services().traffic.resolve(queryOf(query), root));
const called = async (query?: rollcall.v1.ResolveRequest.$Properties) =>
  (await resolve(query)).endpoints.map(({ id }) => id).sort();

/** The ids after each notification of a front end. */
function follow(): string[] {
  const { view } = services();
  const seen: string[] = [];
  view.follow(web, () =>
    seen.push(
      view
        .read(queryOf())
        .set.instances.map(({ id }) => id)
        .sort()
        .join(),
    ),
  );
  return seen;
}

describe('routing answers', () => {
  it('keep expired instances without a gap, while facts do not', async () => {
    const seen = follow();
    await expire([1, 2, 3]);
    expect(states()).toEqual(['i1 passing', 'i2 passing', 'i3 passing']);
    expect(seen).not.toContain('');
    expect(seen.at(-1)).toBe('i1,i2,i3');
    expect(await resolve()).toMatchObject({ degraded: true, registered: 0, callable: 0 });
    expect(await cluster.json('health/service/web?passing')).toHaveLength(3);
    expect(await cluster.json('health/service/web')).toEqual([]);
  });

  it('have them only while fewer than half work', async () => {
    await register(9, 0);
    await expire([1, 2]);
    expect(await called()).toEqual(['i1', 'i2', 'i9']);
    await register(8, 0);
    expect(await called()).toEqual(['i8', 'i9']);
  });

  it('have silent ones only if nothing else is left', async () => {
    cluster.results.set(1, timeout);
    await expire([1, 2]);
    expect(await called()).toEqual(['i2']);
    const { index } = await cluster.call('GET health/service/web?passing');
    cluster.closedPorts.add(2);
    const { text } = await cluster.call(`GET health/service/web?passing&index=${index}`);
    expect(JSON.parse(text)).toMatchObject([{ Service: { ID: 'i1' } }]);
    expect(states()).toEqual(['i1 silent']);
  });

  it('leave them out for a tag or metadata, but not for a zone', async () => {
    await expire([1], { tags: ['primary'], metadata: { role: 'primary' }, locality: { zone: 'a' } });
    expect(await called({ filter: { zones: ['a'] } })).toEqual(['i1']);
    expect(await called({ filter: { tags: ['primary'] } })).toEqual([]);
    expect(await called({ filter: { except: [{ tags: ['replica'] }] } })).toEqual([]);
    expect(await cluster.json('health/service/web?passing&tag=primary')).toEqual([]);
    expect(await cluster.json('health/service/web?passing&filter=Service.Meta.role==primary')).toEqual([]);
  });

  it('obey later routes and drains', async () => {
    await register(2, ttlMs, { version: 'v2' });
    await expire([1], { version: 'v1' });
    const seen = follow();
    await setPolicy({ route: { shares: [{ version: 'v2', percent: 10 }] } });
    expect((await resolve()).endpoints.find(({ id }) => id === 'i2')?.share).toBe(100_000);
    const drain = { ...web, selector: { kind: 'version', value: 'v1' }, reason: '' } as const;
    expect((await cluster.outcome(services().traffic.drain({ ...drain, ttlMs: 0 }, root))).instances).toBe(1);
    expect(seen.at(-1)).toBe('i2');
    await cluster.outcome(services().traffic.undrain(drain, root));
    expect(await called()).toEqual(['i1', 'i2']);
  });
});

describe('a missing instance', () => {
  it('is dropped at a bad response to its own check', async () => {
    await expire([1], { check: { kind: v1.CheckKind.CHECK_KIND_HTTP, path: '/health' } });
    expect(states()).toEqual(['i1 passing']);
    cluster.results.set(1, badStatus);
    await cluster.run(roundMs);
    expect(cluster.probes.at(-1)).toMatchObject({ kind: 'http', path: '/health' });
    expect(states()).toEqual([]);
  });

  it('is kept if its check timed out before the expiry, but not if it was refused', async () => {
    cluster.results.set(1, timeout);
    cluster.closedPorts.add(2);
    for (const port of [1, 2])
      await register(port, 12_000, { check: { kind: v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1_000 } });
    await cluster.run(11_000);
    expect(await resolve()).toMatchObject({ registered: 2, callable: 0 });
    await cluster.run(roundMs);
    expect(await called()).toEqual(['i1']);
  });

  it('passes if one member reaches it, and is dropped if none may check it', async () => {
    cluster.probeResult = ({ port }, member) => {
      if (port === 2) return Promise.resolve({ refused: 'link-local address' });
      return member === cluster.follower ? undefined : Promise.resolve({ failure: timeout });
    };
    await expire([1, 2]);
    expect(states()).toEqual(['i1 passing']);
  });

  it('is dropped by its id, a callable instance at its address, deregistration, and with the policy', async () => {
    await expire([1, 2, 3, 4]);
    await register(9, 0, { id: 'i1' });
    await register(2, 0, { service: 'other', status: v1.InstanceStatus.INSTANCE_STATUS_STARTING });
    await cluster.run(roundMs);
    expect(states()).toEqual(['i2 passing', 'i3 passing', 'i4 passing']);
    await register(2, 0, { service: 'other' });
    await cluster.outcome(
      cluster.execute(cluster.follower, { kind: 'deregister', name: { ...web, id: 'i3' }, incarnation: 0 }),
    );
    await cluster.hashes();
    expect(states()).toEqual(['i4 passing']);
    await setPolicy({ failOpen: { mode: v1.FailOpenMode.FAIL_OPEN_MODE_OFF } });
    await cluster.run(roundMs);
    expect(table().size.bytes).toBe(0);
  });

  it('is dropped if another service took its port before the expiry, and is alive', async () => {
    for (const port of [1, 2, 3]) await register(port, ttlMs);
    await register(1, 0, { service: 'other' });
    await register(2, 60_000, { service: 'other' });
    const renewed = await register(3, 60_000, { service: 'other' });
    await cluster.run(ttlMs + roundMs);
    await cluster.outcome(
      cluster.replica(cluster.follower).renew(renewed.kind === 'registered' ? [renewed.leaseId] : []),
    );
    await cluster.run(roundMs);
    expect(states()).toEqual(['i2 passing']);
  });

  it('may have the longest names', async () => {
    const namespace = 'n'.repeat(128);
    await setPolicy({ namespace, service: '*', failOpen: { mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } });
    await expire([1], { namespace, service: 's'.repeat(128), id: 'i.:|'.repeat(64) });
    expect(countMissing(table())).toBe(1);
    cluster.closedPorts.add(1);
    await cluster.run(roundMs);
    expect(countMissing(table())).toBe(0);
  });

  it('is checked by the next leader', async () => {
    await expire([1, 2]);
    cluster.isolate(cluster.firstLeader);
    cluster.closedPorts.add(1);
    await cluster.run(4 * roundMs);
    expect(await called()).toEqual(['i2']);
  });
});

describe('operators', () => {
  const notes = (isVisible = true) =>
    outageNotes(services().traffic.outages.list(() => isVisible, services().health.failing.all()));

  it('see missing instances', async () => {
    cluster.results.set(2, timeout);
    await expire([1, 2]);
    const message = 'web: the leases of 2 of 2 instances have expired; fail-open keeps 2 missing instances for callers';
    expect(notes()).toMatchObject([{ kind: 'mass-expiry', message }]);
    expect(notes(false)).toEqual([]);
    expect(services().traffic.outages.counts()).toEqual({ massExpiries: 1, missing: 2 });
    const request = parseExplain(v1.ExplainRequest.encode(web).finish());
    expect((await cluster.outcome(services().traffic.explain(request, root))).expiry?.instances).toMatchObject([
      { id: 'i1', port: 1, state: 'passing', called: true },
      { id: 'i2', port: 2, state: 'silent', called: false },
    ]);
  });

  it('are advised after a mass expiry, until half of the service is back', async () => {
    await setPolicy({ service: '*', failOpen: {} });
    await register(9, 0);
    await expire([1, 2]);
    expect(notes()[0]?.next).toContain('`rollcall fail-open web full`');
    await register(1, 0);
    expect(notes()).toEqual([]);
  });

  it('see that callers get failing instances', async () => {
    cluster.closedPorts.add(1);
    await register(1, 0, { check: { kind: v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1_000 } });
    const note = await cluster.until('a note', () => notes()[0], 20_000);
    expect(note).toMatchObject({ kind: 'fail-open', message: 'web: callers get 1 instance with a failing check' });
    await setPolicy({ failOpen: { mode: v1.FailOpenMode.FAIL_OPEN_MODE_OFF } });
    await cluster.hashes();
    expect(notes()).toEqual([]);
  });
});
