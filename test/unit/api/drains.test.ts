import { describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import {
  parseDrain,
  parseExplain,
  parseResolve,
  parseUndrain,
} from '../../../src/registry/api/traffic/parse-traffic.ts';
import type { DrainResponse, UndrainResponse } from '../../../src/registry/api/traffic/traffic-types.ts';
import { Access, type AccessChange } from '../../../src/registry/auth/access.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import {
  drainTableName,
  encodeDrainCommand,
  exemptionsMax,
} from '../../../src/core/state-machine/tables/drain-table.ts';
import { accessTableName, encodeAccessCommand } from '../../../src/core/state-machine/tables/access-table.ts';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';

const { v1 } = rollcall;

function drain(double: TrafficDouble, wish: rollcall.v1.DrainRequest.$Properties): Promise<DrainResponse> {
  return double.api.drain(parseDrain(v1.DrainRequest.encode({ service: 'web', ...wish }).finish()), caller);
}

function undrain(double: TrafficDouble, wish: rollcall.v1.UndrainRequest.$Properties): Promise<UndrainResponse> {
  return double.api.undrain(parseUndrain(v1.UndrainRequest.encode({ service: 'web', ...wish }).finish()), caller);
}

async function callable(double: TrafficDouble): Promise<string[]> {
  const request = parseResolve(v1.ResolveRequest.encode({ service: 'web' }).finish());
  const { endpoints } = await double.api.resolve(request, caller);
  return endpoints.map(({ id }) => id).toSorted();
}

function filled(options: ConstructorParameters<typeof TrafficDouble>[0] = {}): TrafficDouble {
  const double = new TrafficDouble(options);
  double.register('a', { version: '1', locality: { zone: 'z1' } });
  double.register('b', { version: '1', locality: { zone: 'z2' } });
  double.register('c', { version: '2', locality: { zone: 'z2' } });
  return double;
}

it('persistent instances at one address are roles, which callers get by their tags', async () => {
  const double = new TrafficDouble();
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 8081 }];
  double.register('one', { endpoints, tags: ['a'] });
  double.register('two', { endpoints, tags: ['b'] });
  const tagged = parseResolve(v1.ResolveRequest.encode({ service: 'web', filter: { tags: ['a'] } }).finish());
  expect((await double.api.resolve(tagged, caller)).endpoints).toMatchObject([{ id: 'one' }]);
  expect(await callable(double)).toEqual(['two']);
});

describe('a drain', () => {
  it.each([
    [{ id: 'a' }, 1, ['b', 'c']],
    [{ version: '1' }, 2, ['c']],
    [{ zone: 'z2' }, 2, ['a']],
    [{ all: true }, 3, []],
    [{ id: 'gone' }, 0, ['a', 'b', 'c']],
  ])('of %j excludes %i instances until it ends', async (selector, instances, left) => {
    const double = filled();
    const response = await drain(double, { selector, reason: 'disk', force: instances === 0 });
    expect(response).toMatchObject({ instances, header: { revision: double.replica.driver.revision } });
    expect(await callable(double)).toEqual(left);
    expect(await undrain(double, { selector })).toMatchObject({ existed: true });
    expect(await callable(double)).toEqual(['a', 'b', 'c']);
    expect(await undrain(double, { selector })).toMatchObject({ existed: false });
  });

  it('never causes a degraded response: drained instances are never returned', async () => {
    const double = filled();
    double.judge('a', 2);
    await drain(double, { selector: { all: true } });
    const request = parseResolve(v1.ResolveRequest.encode({ service: 'web' }).finish());
    expect(await double.api.resolve(request, caller)).toMatchObject({ endpoints: [], degraded: false, registered: 3 });
  });

  it('covers instances that register later, and Explain shows its author and reason', async () => {
    const double = filled();
    await drain(double, { selector: { version: '2' }, reason: 'bad build', ttlMs: 60_000 });
    double.register('d', { version: '2' });
    expect(await callable(double)).toEqual(['a', 'b']);
    const request = parseExplain(v1.ExplainRequest.encode({ service: 'web', id: 'd' }).finish());
    const { drains, instances } = await double.api.explain(request, caller);
    expect(drains).toMatchObject([
      { selector: { kind: 'version', value: '2' }, reason: 'bad build', identity: 'cert:op' },
    ]);
    expect(drains[0]?.expiresMs).toBe((drains[0]?.timeMs ?? 0) + 60_000);
    expect(v1.InstanceView.decode(instances[0]?.view ?? new Uint8Array())).toMatchObject({
      condition: { drain: { selector: { version: '2' }, reason: 'bad build' } },
    });
  });

  it('changes nothing when it is repeated, so watchers have nothing to acknowledge', async () => {
    const double = filled({ level: 8 });
    const wish = { selector: { all: true }, reason: 'disk' };
    await drain(double, wish);
    double.replica.driver.register('db', 'a');
    const { revision } = double.replica.driver;
    expect(await drain(double, wish)).toMatchObject({ header: { revision }, instances: 3 });
    expect(double.replica.driver.revision).toBe(revision);
    expect(await drain(double, { ...wish, reason: 'power' })).toMatchObject({ header: { revision: revision + 2 } });
    expect(await drain(double, { ...wish, ttlMs: 60_000 })).toMatchObject({ header: { revision: revision + 4 } });
  });

  it('is rewritten when repeated below feature level 8, as on older members', async () => {
    const double = filled({ level: 7 });
    await drain(double, { selector: { all: true } });
    const { revision } = double.replica.driver;
    await drain(double, { selector: { all: true } });
    expect(double.replica.driver.revision).toBeGreaterThan(revision);
  });

  it('is completed by a repeated call if an attempt ended before all instances were marked', async () => {
    const double = filled();
    const selector = { kind: 'zone', value: 'z2' } as const;
    const service = { namespace: 'default', service: 'web' };
    const put = { kind: 'put', ...service, selector, reason: '', identity: '', ttlMs: 0 } as const;
    const table = { kind: 'change-table', table: drainTableName } as const;
    double.replica.driver.apply({ ...table, command: encodeDrainCommand(put) });
    expect(await callable(double)).toEqual(['a', 'b', 'c']);
    await drain(double, { selector: { zone: 'z2' } });
    expect(await callable(double)).toEqual(['a']);
    const remove = { kind: 'remove', ...service, selector } as const;
    double.replica.driver.apply({ ...table, command: encodeDrainCommand(remove) });
    expect(await undrain(double, { selector: { zone: 'z2' } })).toMatchObject({ existed: false });
    expect(await callable(double)).toEqual(['a', 'b', 'c']);
  });

  it('is rejected above drainsMax, unless it replaces one or its caller has a share left', async () => {
    const double = filled();
    const nth = (i: number) => drain(double, { selector: { id: `i${i}` }, force: true });
    for (let i = 1; i < apiLimits.drainsMax; i++) {
      const selector = { kind: 'id', value: `i${i}` } as const;
      const drained = {
        kind: 'put',
        namespace: 'default',
        service: 's',
        selector,
        reason: '',
        identity: caller.actor,
        ttlMs: 0,
      } as const;
      double.replica.driver.apply({
        kind: 'change-table',
        table: drainTableName,
        command: encodeDrainCommand(drained),
      });
    }
    await nth(0);
    await expect(nth(apiLimits.drainsMax)).rejects.toThrow('selector: would exceed the limit of 1000 drains');
    await nth(0);
    await undrain(double, { selector: { id: 'i0' } });
    await nth(apiLimits.drainsMax);
    double.replica.driver.raiseLevel(10);
    await drain(double, { namespace: '*', service: '*', selector: { host: 'n1' } });
    const request = parseDrain(v1.DrainRequest.encode({ service: 'web', selector: { all: true } }).finish());
    await expect(double.api.drain(request, { ...caller, actor: 'token:other' })).resolves.toHaveProperty('header');
  });

  it('of a whole host needs feature level 10', async () => {
    const double = new TrafficDouble({ level: 9 });
    const whole = drain(double, { namespace: '*', service: '*', selector: { host: 'n1' } });
    await expect(whole).rejects.toThrow('needs feature level 10');
    const search = { host: 'n1', zone: '', text: '', limit: 1, consistency: 'stale', minRevision: 0 } as const;
    expect(await double.api.inventory.searchInstances(search, caller)).toMatchObject({ canDrainHost: false });
  });

  it('of a whole zone needs feature level 11', async () => {
    const double = new TrafficDouble({ level: 10 });
    const whole = drain(double, { namespace: '*', service: '*', selector: { zone: 'z1' } });
    await expect(whole).rejects.toThrow('needs feature level 11');
    const search = { host: '', zone: 'z1', text: '', limit: 1, consistency: 'stale', minRevision: 0 } as const;
    const found = await double.api.inventory.searchInstances(search, caller);
    expect(found).toMatchObject({ canDrainHost: true, canDrainZone: false });
  });

  it('of a host and of a zone with the same name have their own exemptions', async () => {
    const double = new TrafficDouble({ level: 11 });
    const [host, zone] = [{ host: 'x' }, { zone: 'x' }];
    double.register('a', { metadata: { 'rollcall-host': 'x' }, locality: zone });
    for (const selector of [host, zone]) await drain(double, { namespace: '*', service: '*', selector });
    await undrain(double, { selector: host });
    expect(await callable(double)).toEqual([]);
    await undrain(double, { selector: zone });
    expect(await callable(double)).toEqual(['a']);
    await undrain(double, { namespace: '*', service: '*', selector: host });
    expect(await callable(double)).toEqual(['a']);
  });

  describe('of a whole host', () => {
    const selector = { host: 'n1' };
    const whole = { namespace: '*', service: '*', selector };
    const there = { metadata: { 'rollcall-host': 'n1' } };
    const drained = async (level: number): Promise<TrafficDouble> => {
      const double = new TrafficDouble({ level });
      double.register('a', there);
      await drain(double, whole);
      return double;
    };

    it('ends for one service, also for its own drain and later instances, until it is repeated', async () => {
      const double = await drained(11);
      await undrain(double, { service: 'other', selector });
      expect(await callable(double)).toEqual([]);
      await drain(double, { selector });
      expect(await undrain(double, { selector })).toMatchObject({ existed: true });
      expect(await undrain(double, { selector })).toMatchObject({ existed: false });
      double.register('b', there);
      expect(await callable(double)).toEqual(['a', 'b']);
      const request = parseExplain(v1.ExplainRequest.encode({ service: 'web' }).finish());
      expect((await double.api.explain(request, caller)).drains).toEqual([]);
      await drain(double, whole);
      expect(await callable(double)).toEqual([]);
    });

    it('limits its exemptions, and takes them with it when it ends', async () => {
      const double = await drained(11);
      for (let i = 0; i < exemptionsMax; i++) await undrain(double, { service: `s${i}`, selector });
      await expect(undrain(double, { selector })).rejects.toThrow('that are exempt');
      await undrain(double, whole);
      expect(double.replica.state.table(drainTableName).size.followed).toBe(0);
    });

    it("stays below feature level 11, where an undo ends only the service's own drain", async () => {
      const double = await drained(10);
      await drain(double, { selector });
      expect(await undrain(double, { selector })).toMatchObject({ existed: true });
      expect(await undrain(double, { selector })).toMatchObject({ existed: false });
      expect(await callable(double)).toEqual([]);
      await undrain(double, whole);
      expect(await callable(double)).toEqual(['a']);
    });
  });

  it('needs feature level 6', async () => {
    const refused = drain(new TrafficDouble({ level: 5 }), { selector: { all: true } });
    await expect(refused).rejects.toThrow('selector: needs feature level 6');
  });

  it('needs the operate permission, and is written to the audit log', async () => {
    const changes: AccessChange[] = [];
    const double: TrafficDouble = new TrafficDouble({
      access: new Access({
        permissions,
        state: () => double.replica.state,
        administrators: [],
        wallMs: () => 1,
        onRejected: () => undefined,
        onChanged: (change) => changes.push(change),
      }),
    });
    const change = (command: Parameters<typeof encodeAccessCommand>[0]): void => {
      const body = { kind: 'change-table', table: accessTableName, command: encodeAccessCommand(command) } as const;
      double.replica.driver.apply(body);
    };
    change({ kind: 'enforce', enforcement: 'on' });
    const role = (verb: 'read' | 'operate'): void => {
      const rules = [{ verbs: [verb], kind: 'service', name: 'default/web' }] as const;
      change({ kind: 'put-role', name: 'op', rules, identities: ['cert:op'] });
    };
    role('read');
    await expect(drain(double, { selector: { all: true } })).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
    role('operate');
    const { header } = await drain(double, { selector: { version: '2' }, reason: 'bad build', force: true });
    await expect(callable(double)).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
    const line = { method: 'Drain', actor: 'cert:op', target: 'default/web (version 2)', reason: 'bad build' };
    expect(changes).toMatchObject([{ ...line, revision: header.revision }]);
  });
});
