import { setImmediate as pause } from 'node:timers/promises';
import * as grpc from '@grpc/grpc-js';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { register, type RegisterOptions } from '../../../src/client/grpc.ts';
import { ChoosingBalancer } from '../../../src/client/grpc-js/choosing-balancer.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RegistryDouble } from '../../kit/doubles/registry-double.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { Greeter, GreeterClient, type Manners } from './greeters.ts';

afterEach(() => void vi.unstubAllEnvs());

/** For tests that count turns, which a pause of the machine would change. */
const inTurn = { passOverSlow: false };

/** A registry, with `rollcall:` targets that use it. */
async function registered(options: RegisterOptions = {}, own: ClientOptions = {}): Promise<RegistryDouble> {
  const registry = await RegistryDouble.start();
  register(grpc, newClient({ servers: registry.address, ...own }), options);
  return registry;
}

async function greeter(registry: RegistryDouble, id: string, manners: Manners = {}): Promise<Greeter> {
  const started = await Greeter.start(id, manners);
  announce(registry, started);
  return started;
}

function announce(registry: RegistryDouble, { id, port }: Greeter): void {
  registry.put({ service: 'greeter', id, weight: 100, endpoints: [{ protocol: 'grpc', address: '127.0.0.1', port }] });
}

function greeterClient(options: grpc.ClientOptions = {}, target: string = 'rollcall:///greeter'): GreeterClient {
  return new GreeterClient(target, options);
}

/** Makes `count` calls and counts the responses per server. */
async function responses(client: GreeterClient, count: number): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (let i = 0; i < count; i++) {
    const id = await client.hello().catch(({ code }: grpc.ServiceError) => `code ${code}`);
    counts[id] = (counts[id] ?? 0) + 1;
  }
  return counts;
}

/** Calls without a pause, until it is told to stop. */
class Load {
  readonly errors: string[] = [];
  readonly ids = new Set<string>();
  readonly #lanes: Promise<void>[];
  #isOver = false;

  constructor(client: GreeterClient) {
    this.#lanes = Array.from({ length: 8 }, () => this.#run(client));
  }

  /** Resolves once the load has been answered by this server alone. */
  async movedTo(...ids: readonly string[]): Promise<void> {
    const wanted = ids.join();
    await until(() => {
      const now = [...this.ids].sort().join();
      this.ids.clear();
      return now === wanted;
    }, `answers of ${wanted} alone`);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#lanes);
  }

  async #run(client: GreeterClient): Promise<void> {
    while (!this.#isOver) {
      try {
        this.ids.add(await client.hello());
      } catch (error) {
        this.errors.push((error as Error).message);
        await pause();
      }
    }
  }
}

const balancers: [string, RegisterOptions][] = [
  ['round_robin of grpc-js', {}],
  ['a policy of Rollcall', { policy: 'round-robin', slowStartMs: 0 }],
];

describe.each(balancers)('a target rollcall:///SERVICE with %s', (_name, options) => {
  it('loses no call while all servers are replaced, and uses one watch for all channels', async () => {
    const registry = await registered(options);
    const servers = await Promise.all(['a', 'b', 'c'].map((id) => greeter(registry, id)));
    const load = new Load(greeterClient());
    const other = new Load(greeterClient({ 'grpc.use_local_subchannel_pool': 1 }));
    for (const each of [load, other]) await each.movedTo('a', 'b', 'c');
    await other.stop();
    expect(registry.opened).toBe(1);
    for (const old of servers) {
      await greeter(registry, `${old.id}2`);
      registry.remove('greeter', old.id);
      await old.drain();
    }
    await load.movedTo('a2', 'b2', 'c2');
    await load.stop();
    expect([...load.errors, ...other.errors]).toEqual([]);
  });

  it('calls a service whose name is not a valid host name', async () => {
    const registry = await registered(options);
    const { port } = await greeter(registry, 'a');
    const endpoints = [{ protocol: 'grpc', address: '127.0.0.1', port }];
    registry.put({ service: 'greeter_api', id: 'b', weight: 100, endpoints });
    registry.remove('greeter', 'a');
    expect(await greeterClient({}, 'rollcall:///greeter_api').hello()).toBe('a');
  });

  it('keeps streams to a deregistered instance open, and sends new calls elsewhere', async () => {
    const registry = await registered(options);
    await greeter(registry, 'a');
    const client = greeterClient();
    const stream = client.chat();
    const heard: string[] = [];
    stream.on('data', (id: Buffer) => heard.push(id.toString()));
    stream.write(Buffer.alloc(1));
    await until(() => heard.length === 1, 'the first answer');
    await greeter(registry, 'b');
    registry.remove('greeter', 'a');
    const load = new Load(client);
    await load.movedTo('b');
    registry.remove('greeter', 'b');
    await until(() => load.errors.length > 0, 'a service without instances');
    await load.stop();
    stream.write(Buffer.alloc(1));
    stream.end();
    const status = await new Promise<grpc.StatusObject>((resolve) => stream.on('status', resolve));
    expect([heard, status.code]).toEqual([['a', 'a'], grpc.status.OK]);
  });

  it('fails immediately with advice if there is no instance, and recovers when one appears', async () => {
    const registry = await registered(options);
    const client = greeterClient();
    const rejection = {
      code: grpc.status.UNAVAILABLE,
      details: 'no instance of greeter can be called; `rollcall explain greeter` says why',
    };
    await expect(client.hello()).rejects.toMatchObject(rejection);
    const patient = new grpc.Metadata({ waitForReady: true });
    const waiting = client.hello(patient);
    await greeter(registry, 'a');
    expect(await waiting).toBe('a');
    expect(await client.hello()).toBe('a');
    registry.remove('greeter', 'a');
    const load = new Load(client);
    await until(() => load.errors.length > 0, 'the refusal');
    await load.stop();
    await expect(client.hello()).rejects.toMatchObject(rejection);
    await greeter(registry, 'b');
    expect(await client.hello(patient)).toBe('b');
  });

  it('keeps working during a registry outage, and picks up changes afterwards', async () => {
    const registry = await registered(options);
    const a = await greeter(registry, 'a');
    const client = greeterClient();
    expect(await responses(client, 2)).toEqual({ a: 2 });
    registry.kill();
    expect(await responses(client, 20)).toEqual({ a: 20 });
    registry.remove('greeter', 'a');
    await greeter(registry, 'b');
    expect(await responses(client, 20)).toEqual({ a: 20 });
    await registry.start();
    const load = new Load(client);
    await load.movedTo('b');
    await load.stop();
    expect([load.errors, a.calls > 0]).toEqual([[], true]);
  });

  it('avoids an instance that fails calls, but not one that returns NOT_FOUND', async () => {
    const registry = await registered(options);
    const [a, b] = (await Promise.all(['a', 'b', 'c'].map((id) => greeter(registry, id)))) as [Greeter, Greeter];
    const load = new Load(greeterClient());
    await load.movedTo('a', 'b', 'c');
    b.manners = { fail: grpc.status.NOT_FOUND };
    a.manners = { fail: grpc.status.INTERNAL };
    let before = { a: a.calls, b: b.calls };
    await until(() => {
      if (a.calls > before.a) before = { a: a.calls, b: b.calls };
      return b.calls > before.b + 100;
    }, '100 calls to b and none to a');
    expect(load.errors).toContain('13 INTERNAL: refused by a');
    await load.stop();
  });

  it('avoids an instance after five failures in a row, whatever the call rate', async () => {
    const registry = await registered(options, inTurn);
    const [a] = (await Promise.all(['a', 'b'].map((id) => greeter(registry, id)))) as [Greeter, Greeter];
    const client = greeterClient();
    await expect.poll(() => responses(client, 2)).toEqual({ a: 1, b: 1 });
    // The avoidance must not end on a slow machine.
    const clock = vi.spyOn(SystemClock.prototype, 'monotonicMs').mockReturnValue(new SystemClock().monotonicMs());
    cleanUp(() => clock.mockRestore());
    a.manners = { fail: grpc.status.DEADLINE_EXCEEDED };
    await responses(client, 10);
    expect(await responses(client, 10)).toEqual({ b: 10 });
  });
});

it.each<[RegisterOptions, ClientOptions, number]>([
  [{}, {}, 20],
  [{ slowStartMs: 0 }, {}, 11],
  [{}, inTurn, 110],
  [{ policy: 'weighted-round-robin', slowStartMs: 0 }, {}, 110],
])('with %j and %j, the slower of two servers gets %i of 220 calls', async (options, own, share) => {
  const registry = await registered(options, own);
  const [slow] = (await Promise.all(['slow', 'fast'].map((id) => greeter(registry, id)))) as [Greeter, Greeter];
  // Only calls to the slow server take time.
  const startMs = new SystemClock().monotonicMs();
  const clock = vi.spyOn(SystemClock.prototype, 'monotonicMs').mockImplementation(() => startMs + 100 * slow.calls);
  cleanUp(() => clock.mockRestore());
  const client = greeterClient();
  await expect.poll(() => responses(client, 20)).toSatisfy((all) => Object.keys(all).length === 2);
  await responses(client, 20);
  expect(await responses(client, 220)).toEqual({ slow: share, fast: 220 - share });
});

describe('server load reporting', () => {
  const busy = (applicationUtilization: number): Manners => ({
    load: { applicationUtilization, requestsPerSecond: 100 },
  });

  it('shifts calls to less busy servers, and keeps the share of servers that do not report', async () => {
    const registry = await registered({ policy: 'weighted-round-robin', slowStartMs: 0 });
    await greeter(registry, 'idle', busy(0.2));
    await greeter(registry, 'busy', busy(0.8));
    await greeter(registry, 'silent');
    const client = greeterClient();
    await until(() => client.getChannel().getConnectivityState(true) === grpc.connectivityState.READY, 'a connection');
    let counts: Record<string, number> = {};
    const isShifted = (): boolean => (counts['idle'] ?? 0) > 2 * (counts['busy'] ?? 0);
    for (let i = 0; i < 100 && !isShifted(); i++) counts = await responses(client, 200);
    expect(isShifted()).toBe(true);
    expect(counts['silent']).toBeGreaterThan(40);
  });
});

it('follows weights that differ, without an option', async () => {
  const registry = await registered({}, inTurn);
  await greeter(registry, 'light');
  const { id, port } = await Greeter.start('heavy', {});
  registry.put({ service: 'greeter', id, weight: 300, endpoints: [{ protocol: 'grpc', address: '127.0.0.1', port }] });
  const client = greeterClient();
  await expect.poll(() => responses(client, 20)).toSatisfy((all) => Object.keys(all).length === 2);
  expect(((await responses(client, 200))['heavy'] ?? 0) / 200).toBeCloseTo(0.75, 1);
});

it('sends calls with the same keyFrom metadata to the same instance', async () => {
  const registry = await registered({ keyFrom: 'user-id' });
  for (const id of ['a', 'b', 'c']) await greeter(registry, id);
  const client = greeterClient();
  const ids = new Map<string, Set<string>>();
  const call = async (_: unknown, i: number): Promise<void> => {
    const metadata = new grpc.Metadata();
    metadata.set('user-id', `${i % 20}`);
    const id = await client.hello(metadata);
    ids.set(`${i % 20}`, (ids.get(`${i % 20}`) ?? new Set()).add(id));
  };
  // The first round begins before any connection is open.
  for (let round = 0; round < 2; round++) await Promise.all(Array.from({ length: 40 }, call));
  expect([...ids.values()].every(({ size }) => size === 1)).toBe(true);
  expect(new Set([...ids.values()].flatMap((each) => [...each])).size).toBe(3);
});

describe('register', () => {
  it('accepts only tested grpc-js versions', async () => {
    const client = newClient({ servers: await deadAddress() });
    const { experimental } = grpc;
    const { LeafLoadBalancer: _, ...older } = experimental;
    class Newer extends experimental.LeafLoadBalancer {}
    const reject = (module: unknown, text: RegExp): void =>
      expect(() => register(module as typeof grpc, client)).toThrow(text);
    for (const wrong of [undefined, {}, { experimental }]) reject(wrong, /grpc: is not the module @grpc\/grpc-js/);
    const tested = /was not tested with; install a version from 1\.10 to 1\.14/;
    reject({ ...grpc, experimental: older }, tested);
    reject({ ...grpc, experimental: { ...experimental, LeafLoadBalancer: Newer } }, tested);
    expect(() => register(grpc, {} as RollcallClient)).toThrow(/client: must be a RollcallClient/);
    expect(() => register(grpc, client, { policy: 'best' as 'random' })).toThrow(/policy: must be one of/);
    expect(() => register(grpc, client, { keyFrom: 'user id' })).toThrow(/keyFrom: must be a metadata key/);
  });

  it('rejects targets without a service', async () => {
    await registered();
    const wanted = /must be rollcall:\/\/\/SERVICE or rollcall:\/\/NAMESPACE\/SERVICE/;
    for (const target of [
      'rollcall://greeter',
      'rollcall:///Greeter',
      'rollcall:///greeter:50051',
      'rollcall:///a/b',
    ]) {
      expect(() => greeterClient({}, target)).toThrow(wanted);
    }
    expect(() => greeterClient({}, 'rollcall:///Greeter')).toThrow('is "rollcall:///Greeter"');
  });

  it("keeps the program's method config and balancer", async () => {
    const registry = await registered({}, inTurn);
    const [a] = await Promise.all(['a', 'b', 'c'].map((id) => greeter(registry, id)));
    const retryPolicy = {
      maxAttempts: 5,
      initialBackoff: '0.01s',
      maxBackoff: '0.01s',
      backoffMultiplier: 1,
      retryableStatusCodes: ['ABORTED'],
    };
    const retrying = greeterClient({
      'grpc.service_config': JSON.stringify({ methodConfig: [{ name: [{}], timeout: '8.5s', retryPolicy }] }),
    });
    (a as Greeter).manners = { fail: grpc.status.ABORTED };
    expect(Object.keys(await responses(retrying, 12)).sort()).toEqual(['b', 'c']);
    const loyal = greeterClient({
      'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ pick_first: {} }] }),
    });
    expect(Object.keys(await responses(loyal, 12))).toHaveLength(1);
  });

  it('bypasses the proxy set in the environment', async () => {
    vi.stubEnv('http_proxy', `http://${await deadAddress()}`);
    const registry = await registered();
    await greeter(registry, 'a');
    expect(await greeterClient().hello()).toBe('a');
  });
});

it('loses no call when a service outgrows the balancer of grpc-js, or shrinks again', async () => {
  const chosen = vi.spyOn(ChoosingBalancer.prototype, 'updateAddressList');
  cleanUp(() => chosen.mockRestore());
  const registry = await registered({}, inTurn);
  await greeter(registry, 'a');
  const load = new Load(greeterClient());
  await load.movedTo('a');
  expect(chosen).not.toHaveBeenCalled();
  const others = await Promise.all(Array.from({ length: 200 }, (_, i) => greeter(registry, `other-${i}`)));
  await until(() => chosen.mock.calls.length > 0 && load.ids.size === 201, 'calls to all instances');
  for (const { id } of others) registry.remove('greeter', id);
  await load.movedTo('a');
  await load.stop();
  expect(load.errors).toEqual([]);
});
