// Behaviour that depends on time and permissions, on a manual clock.
import { EventEmitter } from 'node:events';
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { must } from '../../../src/base/assert.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import type { AppliedTurn } from '../../../src/core/replica/types.ts';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { newClusterMs } from '../../../src/registry/api/cluster-age.ts';
import { xdsLimits } from '../../../src/frontends/xds/limits.ts';
import { parseXdsRequest } from '../../../src/frontends/xds/messages.ts';
import { parseNode } from '../../../src/frontends/xds/node.ts';
import { XdsServer } from '../../../src/frontends/xds/xds-server.ts';
import { RecordingObserver } from '../../kit/doubles/grpc-harness.ts';
import { hostsDouble } from '../../kit/doubles/hosts-double.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { SmallQuotas } from '../../kit/doubles/small-quotas.ts';
import { loneCluster } from '../../kit/doubles/traffic-double.ts';
import { decodeXdsResponse, requestBytes, type DecodedXdsResponse } from '../../kit/doubles/xds-client.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

class Call extends EventEmitter {
  readonly answers: DecodedXdsResponse[] = [];
  /** The text of the status with which it has ended. */
  details: string | undefined;

  constructor() {
    super();
    this.on('error', ({ details }: { details: string }) => (this.details = details));
  }

  getPeer = (): string => '127.0.0.1:9';
  resume = (): void => undefined;
  write = (bytes: Buffer): number => this.answers.push(decodeXdsResponse(bytes));
}

function setUp(quotas: Quotas = new Quotas()) {
  const replica = new ReplicaDouble();
  const { clock, driver } = replica;
  driver.raiseLevel(8);
  const listeners: ((turn: AppliedTurn) => void)[] = [];
  replica.onApplied = (listener) => (listeners.push(listener), () => undefined);
  const nothing = (): void => undefined;
  const access = new Access({
    permissions,
    state: () => driver.state,
    administrators: [],
    wallMs: () => 1,
    onRejected: nothing,
    onChanged: nothing,
  });
  const disconnected: string[] = [];
  const onError = (error: unknown): void => expect.fail(String(error));
  const context = {
    clock,
    limits: grpcLimits,
    observer: new RecordingObserver(),
    onError,
    goAway: (origin: string) => disconnected.push(origin),
  };
  const view = loneCluster(replica);
  const { hosts } = hostsDouble(view, clock);
  const server = new XdsServer(
    { replica, view, hosts, onStillOmitted: nothing, access, observer: undefined, quotas },
    context,
  );
  const [service] = server.services;
  if (service?.permissions !== 'anybody') access.permit(service?.permissions ?? {});
  const open = (resourceNames: readonly string[], versionInfo = '', peer = '127.0.0.1:9'): Call => {
    const call = new Call();
    call.getPeer = () => peer;
    (must(service, 'service').implementation['StreamAggregatedResources'] as unknown as (given: Call) => void)(call);
    call.emit('data', requestBytes('ClusterLoadAssignment', { resourceNames, versionInfo }));
    return call;
  };
  const applied = (): void => {
    const turn = driver.takeTurn() as AppliedTurn;
    for (const listener of listeners) listener(turn);
    clock.advance(100);
  };
  return { applied, clock, disconnected, driver, open, replica };
}

it('a lagging member sends nothing, and then makes the client fail over', () => {
  const { clock, disconnected, open, replica } = setUp();
  const call = open(['web'], `${replica.clusterId}/7`);
  clock.advance(xdsLimits.silentMsMax - 1);
  expect(call.details).toBeUndefined();
  clock.advance(1_001);
  expect(call).toMatchObject({ answers: [], details: expect.stringContaining('has applied revision 0, not yet 7') });
  expect(disconnected).toEqual(['127.0.0.1:9']);
});

it('a member without a leader serves a new client its state, then ends the stream', () => {
  const { clock, open, replica } = setUp();
  replica.stateAgeMs = xdsLimits.silentMsMax + 1;
  const call = open(['web']);
  expect(call.answers).toHaveLength(1);
  clock.advance(xdsLimits.silentMsMax + 1_000);
  expect(call.details).toContain('no contact with a leader');
});

it.each([`${'f'.repeat(32)}/1`, '2031-05-17T10:00:00Z/4'])(
  'a new cluster waits a minute before it serves a client with version %s',
  (version) => {
    const { clock, open } = setUp();
    expect(open(['web']).answers).toHaveLength(1);
    clock.advance(newClusterMs - 2_000);
    const call = open(['web'], version);
    clock.advance(1_900);
    expect(call.answers).toEqual([]);
    clock.advance(200);
    expect(call.answers).toHaveLength(1);
  },
);

it('a member whose state may be wrong ends its streams', () => {
  const { clock, open, replica } = setUp();
  const call = open(['web']);
  replica.rejection = new RollcallError('MEMBER_FENCED', 'it differs');
  clock.advance(1_000);
  expect(call.details).toContain('it differs');
});

it('a client receives only services that it may read, and others once permitted', () => {
  const { applied, driver, open } = setUp();
  const change = (command: AccessCommand): void => {
    driver.apply({ kind: 'change-table', table: accessTableName, command: encodeAccessCommand(command) });
    applied();
  };
  const allow = (name: string): void => {
    change({
      kind: 'put-role',
      name: 'r',
      rules: [{ verbs: ['read'], kind: 'service', name }],
      identities: ['anonymous'],
    });
  };
  change({ kind: 'enforce', enforcement: 'on' });
  expect(open(['web']).details).toContain('a credential is required to read');
  allow('default/web');
  const call = open(['web', 'db']);
  call.emit('data', requestBytes('ClusterLoadAssignment', { resourceNames: ['web', 'db'], responseNonce: '1' }));
  driver.register('db', 'a');
  applied();
  expect(call.answers.map(({ names }) => names)).toEqual([['web']]);
  allow('default/db');
  expect(call.answers.map(({ names }) => names)).toEqual([['web'], ['db']]);
  call.emit('data', requestBytes('ClusterLoadAssignment', { resourceNames: ['web', 'db'], responseNonce: '2' }));
  driver.register('web', 'a');
  applied();
  expect(call.answers).toHaveLength(2);
});

it('a member rejects streams beyond its limit, and accepts new ones when others end', () => {
  const { open } = setUp();
  const [first] = Array.from({ length: xdsLimits.streamsMax }, () => open([]));
  expect(open([]).details).toContain('10000 xDS streams, the maximum');
  first?.emit('error', { details: '' });
  first?.emit('data', Buffer.of(0xff));
  expect(first?.details).toContain('not a valid xDS v3 message');
  expect(open([]).details).toBeUndefined();
});

it('corrupt requests cause only client errors', async () => {
  const rollcall = { structValue: { fields: { services: { listValue: { values: [{ stringValue: 'web' }] } } } } };
  const node = { id: 'n', locality: { zone: 'a' }, metadata: { fields: { rollcall } } };
  const whole = requestBytes('Cluster', {
    node,
    resourceNames: ['web'],
    versionInfo: 'v',
    errorDetail: { message: 'm' },
  });
  const changes = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { maxLength: 4 });
  const property = fc.property(changes, fc.nat(whole.length), fc.boolean(), (changed, length, isDelta) => {
    const bytes = Buffer.from(whole);
    for (const [at, value] of changed) bytes[at] = value;
    try {
      parseNode(parseXdsRequest(bytes.subarray(0, Math.max(length, 90)), isDelta).node);
    } catch (error) {
      expect(error).toBeInstanceOf(RollcallError);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 5_000 });
});

it.each([
  ['streams', [[], []]],
  ['subscriptions', [['a', 'b']]],
])('at the limit of %s, a light user evicts a stream of the heaviest', (what, streams) => {
  const { open } = setUp(new SmallQuotas(2));
  const [oldest] = streams.map((names) => open(names));
  expect(open(['web'], '', '10.0.0.2:9').answers).toHaveLength(1);
  expect(oldest?.details).toContain(what);
});

it('many slow names are evaluated a few in each turn, and never while a change is applied', async () => {
  const { applied, clock, driver, open } = setUp();
  driver.register('web', 'a');
  applied();
  // Names with a tag share one further scan, of the whole service.
  open(['other.web.service.consul']).emit('cancelled');
  const scans = vi.spyOn(driver.state, 'views').mock;
  const nowMs = clock.monotonicMs.bind(clock);
  vi.spyOn(clock, 'monotonicMs').mockImplementation(() => nowMs() + scans.calls.length);
  const resourceNames = Array.from({ length: 100 }, (_, i) => `t${i}.web.service.consul`);
  const call = open(resourceNames);
  for (let turn = 1; turn <= 13; turn++) {
    call.emit('data', requestBytes('ClusterLoadAssignment', { resourceNames, responseNonce: `${turn}` }));
    expect(scans.calls.length).toBe(Math.min(100, 8 * turn));
    clock.advance(1);
    await Promise.resolve();
  }
  expect(call.answers.flatMap(({ names }) => names)).toEqual(resourceNames);
  driver.register('web', 'b');
  applied();
  expect(scans.calls.length).toBeLessThan(130);
  clock.advance(10_000);
  expect(scans.calls.length).toBe(200);
});
