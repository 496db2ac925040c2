// The decision rules of health checking, each tested in isolation.
import { describe, expect, it } from 'vitest';
import { idHashOf } from '../../../src/domain/routing/choose-instances.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { checkOf } from '../../../src/registry/health/check.ts';
import { CheckAssignment } from '../../../src/registry/health/check-assignment.ts';
import { conclude } from '../../../src/registry/health/conclusion.ts';
import { type LocalStatus, nextLocalStatus } from '../../../src/registry/health/local-status.ts';
import { DeltaBuffer } from '../../../src/registry/health/delta-buffer.ts';
import { viewOf } from '../../kit/support/health/views.ts';

const { v1 } = rollcall;

describe('the assignment of checks to members', () => {
  const hashes = Array.from({ length: 3_000 }, (_, i) => idHashOf(`default/web/web-${i}`));

  it('gives each member an equal share as primary and as secondary', () => {
    const order = new CheckAssignment(['c', 'a', 'b']);
    const pairs = hashes.map((hash) => order.firstTwo(hash).join(''));
    for (const pair of ['ab', 'ac', 'ba', 'bc', 'ca', 'cb']) {
      const share = pairs.filter((one) => one === pair).length / hashes.length;
      expect(Math.abs(share - 1 / 6)).toBeLessThan(0.03);
    }
  });

  it('ignores the order of members, and moves as few instances as possible', () => {
    const three = new CheckAssignment(['a', 'b', 'c']);
    const other = new CheckAssignment(['b', 'c', 'a']);
    expect(hashes.map((hash) => other.firstTwo(hash))).toEqual(hashes.map((hash) => three.firstTwo(hash)));
    const two = new CheckAssignment(['a', 'b']);
    const [later, before] = [two, three].map((order) => hashes.map((hash) => order.firstTwo(hash)));
    expect(later?.map(([first]) => first)).toEqual(before?.map(([first, second]) => (first === 'c' ? second : first)));
  });

  it('has no secondary with one member, and no primary with none', () => {
    expect(new CheckAssignment(['a']).firstTwo(7)).toEqual(['a', undefined]);
    expect(new CheckAssignment([]).firstTwo(7)).toEqual([undefined, undefined]);
  });
});

describe('the local status on one member', () => {
  const after = (before: LocalStatus | undefined, failures: readonly number[]): readonly number[] => {
    let opinion = before;
    return failures.map((failure) => (opinion = nextLocalStatus(opinion, failure, { rise: 3, fall: 2 })).failure);
  };

  it('changes after `fall` failures or `rise` passes in a row', () => {
    const working = { failure: 0, against: 0 };
    expect(after(working, [1, 0, 1, 2, 0, 0, 1, 0, 0, 0])).toEqual([0, 0, 0, 2, 2, 2, 1, 1, 1, 0]);
  });

  it('follows the first check of an instance at once', () => {
    expect(after(undefined, [2, 0, 0, 0])).toEqual([2, 2, 2, 0]);
    expect(after(undefined, [0, 1, 1])).toEqual([0, 0, 1]);
  });
});

describe('the aggregate status', () => {
  const of = (recorded: number, first: number | undefined, second: number | undefined, members = 3) =>
    conclude(recorded, { first, second, members });

  it('an instance fails if two members agree, or if the only member reports it', () => {
    expect(of(0, 1, 2)).toEqual({ status: 1 });
    expect(of(0, 1, undefined, 1)).toEqual({ status: 1 });
  });

  it('a failure on one member makes the other one check', () => {
    expect(of(0, 1, undefined)).toEqual({ doubted: 'second' });
    expect(of(0, undefined, 2, 2)).toEqual({ doubted: 'first' });
  });

  it('a failing instance recovers if one member finds it healthy, or if none checks', () => {
    expect(of(1, undefined, 0)).toEqual({ status: 0 });
    expect(of(1, 0, undefined)).toEqual({ status: 0 });
    expect(of(1, undefined, undefined, 0)).toEqual({ status: 0 });
  });

  it('nothing changes if all members agree with the state', () => {
    expect(of(0, undefined, undefined)).toEqual({});
    expect(of(1, undefined, undefined)).toEqual({});
  });
});

describe('the delta buffer', () => {
  const newBuffer = (): DeltaBuffer<number> => new DeltaBuffer<number>((a, b) => a === b);

  it('resends changes until they are acknowledged', () => {
    const buffer = newBuffer();
    for (const key of ['a', 'b', 'c']) buffer.say(key, 1);
    expect(buffer.next(2).map(({ key }) => key)).toEqual(['a', 'b']);
    expect(buffer.hasMore).toBe(true);
    expect(buffer.next(2).map(({ key }) => key)).toEqual(['a', 'b']);
    buffer.say('a', 2);
    buffer.heard();
    expect(buffer.next(9)).toEqual([
      { key: 'c', value: 1 },
      { key: 'a', value: 2 },
    ]);
    buffer.heard();
    buffer.say('a', 2);
    expect(buffer.next(9)).toEqual([]);
  });

  it('sends deletions, and resends everything after the peer loses its state', () => {
    const buffer = newBuffer();
    for (const key of ['a', 'b']) buffer.say(key, 1);
    buffer.next(9);
    buffer.heard();
    buffer.say('a', undefined);
    buffer.say('c', undefined);
    expect(buffer.next(9)).toEqual([{ key: 'a', value: undefined }]);
    buffer.startAnew();
    expect(buffer.next(9)).toEqual([{ key: 'b', value: 1 }]);
  });
});

describe('the check of an instance', () => {
  const endpoints = [
    { name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 },
    { name: 'admin', protocol: 'http', address: '10.0.0.2', port: 81 },
  ];
  const of = (check: rollcall.v1.HealthCheck.$Properties, ...moreChecks: rollcall.v1.HealthCheck.$Properties[]) =>
    checkOf(viewOf(v1.InstanceSpec.encode({ service: 'web', id: 'a', endpoints, check, moreChecks }).finish()));
  const targetOf = (check: rollcall.v1.HealthCheck.$Properties) => of(check)?.probes?.targets[0];

  it('has all defaults filled in', () => {
    const target = {
      kind: 'http',
      address: '10.0.0.1',
      port: 80,
      host: '',
      path: '/',
      grpcService: '',
      tls: false,
      tlsName: '',
      timeoutMs: 2_000,
      method: 'GET',
      headers: [],
      body: '',
    };
    const probes = { targets: [target], intervalMs: 10_000, rise: 2, fall: 2, isAwaited: false };
    const removeAfterMs = undefined;
    expect(of({ kind: v1.CheckKind.CHECK_KIND_HTTP })).toEqual({ probes, silenceMs: undefined, removeAfterMs });
    expect(of({ kind: v1.CheckKind.CHECK_KIND_TTL })).toEqual({ probes: undefined, silenceMs: 30_000, removeAfterMs });
    expect(targetOf({ kind: v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1_500 })?.timeoutMs).toBe(1_500);
  });

  it('targets the named endpoint', () => {
    expect(targetOf({ kind: v1.CheckKind.CHECK_KIND_TCP, endpoint: 'admin' })).toMatchObject({ port: 81 });
    expect(targetOf({ kind: v1.CheckKind.CHECK_KIND_TCP, endpoint: 'admin', port: 7 })).toMatchObject({
      address: '10.0.0.2',
      port: 7,
    });
  });

  it('uses a default port for a host check if the instance has none', () => {
    const portless = v1.InstanceSpec.encode({
      service: 'web',
      id: 'a',
      endpoints: [{ ...endpoints[0], port: 0 }],
      check: { kind: v1.CheckKind.CHECK_KIND_HOST },
    }).finish();
    expect(checkOf(viewOf(portless))?.probes?.targets).toMatchObject([{ kind: 'host', address: '10.0.0.1', port: 9 }]);
  });

  it('combines all checks: the shortest interval, and the highest rise and fall', () => {
    const { CHECK_KIND_HOST, CHECK_KIND_HTTP, CHECK_KIND_TCP, CHECK_KIND_TTL } = v1.CheckKind;
    const check = of(
      { kind: CHECK_KIND_TTL, intervalMs: 50_000 },
      { kind: CHECK_KIND_HTTP, intervalMs: 20_000, rise: 1, fall: 5 },
      { kind: CHECK_KIND_TTL, intervalMs: 40_000 },
      { kind: 99 as rollcall.v1.CheckKind },
      { kind: CHECK_KIND_HOST, intervalMs: 15_000, timeoutMs: 12_000, rise: 3, fall: 1 },
      { kind: CHECK_KIND_TCP, endpoint: 'other' },
    );
    expect(check).toMatchObject({ silenceMs: 40_000, probes: { intervalMs: 15_000, rise: 3, fall: 5 } });
    expect(check?.probes?.targets.map(({ kind, timeoutMs }) => [kind, timeoutMs])).toEqual([
      ['http', 2_000],
      ['host', 12_000],
    ]);
  });

  it('drops text that could inject headers, even if an older member stored it', () => {
    const line = 'a\r\nX: y';
    const headers = [
      { name: line },
      { name: 'a', value: line },
      { name: 'a', value: 'b\u010a' },
      { name: 'Host', value: 'a' },
      { name: 'content-length', value: '1' },
      { value: 'a' },
      { name: 'Good', value: 'x y' },
      { name: 'Bare' },
    ];
    expect(targetOf({ kind: v1.CheckKind.CHECK_KIND_HTTP, method: 'GET /\n', host: line, headers })).toMatchObject({
      method: 'GET',
      host: '',
      headers: [
        ['Good', 'x y'],
        ['Bare', ''],
      ],
    });
    const many = Array.from({ length: 1_000 }, () => ({ kind: v1.CheckKind.CHECK_KIND_TCP }));
    expect(of({ kind: v1.CheckKind.CHECK_KIND_TCP }, ...many)?.probes?.targets.length).toBe(64);
  });

  it('is ignored if it is invalid, since older members store any bytes', () => {
    expect(of({ kind: 99 as rollcall.v1.CheckKind })).toBeUndefined();
    expect(of({ kind: v1.CheckKind.CHECK_KIND_TCP, endpoint: 'other' })).toBeUndefined();
    expect(checkOf(viewOf(Uint8Array.of(0x5a, 3, 0xff, 0xff, 0xff)))).toBeUndefined();
    expect(checkOf(viewOf(new Uint8Array(10)))).toBeUndefined();
  });

  it('clamps its numbers to their limits, whatever an older member stored', () => {
    const wild = { kind: v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1, timeoutMs: 4_000_000_000, rise: 9_999, fall: 101 };
    expect(of(wild)).toMatchObject({
      probes: { intervalMs: 1_000, targets: [{ timeoutMs: 1_000 }], rise: 100, fall: 100 },
    });
    const slow = { kind: v1.CheckKind.CHECK_KIND_TCP, intervalMs: 3_600_000, timeoutMs: 3_600_000 };
    expect(of(slow)).toMatchObject({ probes: { intervalMs: 3_600_000, targets: [{ timeoutMs: 60_000 }] } });
  });
});
