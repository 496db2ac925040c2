// What Linkerd makes of the sync's EndpointSlices, by the rules of port_publisher.go in edge-26.8.3.
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Original } from '../../../src/sync/connector.ts';
import { Differences } from '../../../src/sync/differences.ts';
import { ServiceNames } from '../../../src/sync/names.ts';
import type { Slice } from '../../../src/sync/registries/kubernetes/kubernetes-slices.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { registry } from '../../kit/support/sync/helpers.ts';
import { mockKubernetes, type Stored } from '../../kit/support/sync/mock-kubernetes.ts';

const { signal } = new AbortController();

function instance(id: string, ports: readonly number[], isUp = true): Original {
  const address = ports[0] === 4 ? '10.0.0.2' : '10.0.0.1';
  const endpoints = ports.map((port, i) => ({ name: `p${i}`, protocol: 'http', address, port }));
  return { id, endpoints, status: isUp ? 'up' : 'down' };
}

function readyPorts(stored: Stored | undefined): number[] {
  const slice = stored as Partial<Slice> | undefined;
  return slice?.endpoints?.[0]?.conditions?.ready ? (slice.ports ?? []).map(({ port }) => port ?? 0) : [];
}

/** @param released Have slices as released versions name them. */
async function mesh(released: readonly Original[] = []) {
  const cluster = await mockKubernetes({ web: {} });
  const known = new Set<number>();
  /** Ports that Linkerd has dropped, for however short a time, while an instance served them. */
  const lost: number[] = [];
  let served = new Set<number>();
  cluster.watch((before, after) => {
    for (const port of readyPorts(before)) known.delete(port);
    for (const port of readyPorts(after)) known.add(port);
    lost.push(...readyPorts(before).filter((port) => served.has(port) && !known.has(port)));
  });
  for (const each of released) {
    const slice = JSON.parse(cluster.copyOf('web', each).content) as Stored;
    const name = `web-rollcall-${createHash('sha256').update(`there ${each.id} 4`).digest('hex').slice(0, 16)}`;
    cluster.put('endpointslices', { ...slice, metadata: { ...slice.metadata, name } });
  }
  const start = async () => {
    const target = cluster.connect();
    const differences = new Differences(new ServiceNames(registry({}), 'import'), target);
    differences.read(await target.read(signal));
    return { differences, target };
  };
  let running = await start();
  const sync = async (all: readonly Original[], restarts = false): Promise<void> => {
    if (restarts) running = await start();
    const { differences, target } = running;
    served = new Set(
      all.flatMap(({ endpoints, status }) => (status === 'up' ? endpoints.map(({ port }) => port) : [])),
    );
    differences.take({ kind: 'events', services: new Map([['web', all]]) });
    const changed = differences.toWrite();
    differences.written(changed, await target.write(changed, signal));
    const orphans = differences.orphans().flatMap(({ missing, removed }) => [...missing, ...removed]);
    differences.removed(orphans, await target.remove(orphans, signal));
    expect(known).toEqual(served);
    expect(differences.leftOut).toEqual([]);
  };
  const names = (): string[] => [...cluster.objects.keys()].filter((key) => key.includes('-rollcall-'));
  return { lost, names, sync };
}

it('never loses a served address in random replacements, also after an upgrade', async () => {
  const step = fc.record({
    id: fc.constantFrom('a', 'b', 'c', 'd'),
    port: fc.integer({ min: 1, max: 4 }),
    change: fc.constantFrom('up', 'up', 'down', 'remove'),
    restarts: fc.boolean(),
  });
  const property = fc.property(fc.boolean(), fc.array(step, { minLength: 8 }), async (isUpgrade, steps) => {
    const all = new Map([instance('a', [1]), instance('b', [4])].map((each) => [each.id, each]));
    const { lost, sync } = await mesh(isUpgrade ? [...all.values()] : []);
    await sync([...all.values()]);
    for (const { change, id, port, restarts } of steps) {
      if (change === 'remove') all.delete(id);
      else all.set(id, instance(id, [port], change === 'up'));
      await sync([...all.values()], restarts);
    }
    expect(lost).toEqual([]);
  });
  await fc.assert(property, { seed: firstSeed, numRuns: cases(8) });
});

it('an upgraded sync renames a slice once it is not ready', async () => {
  const [upgraded, fresh] = [await mesh([instance('a', [1])]), await mesh()];
  const former = upgraded.names();
  await upgraded.sync([instance('a', [1])]);
  expect(upgraded.names()).toEqual(former);
  await upgraded.sync([instance('a', [1], false)]);
  for (const { sync } of [upgraded, fresh]) await sync([instance('a', [1])]);
  expect(upgraded.names()).toEqual(fresh.names());
  expect(upgraded.names()).not.toEqual(former);
});

it('an upgraded sync merges two slices of one address, and Linkerd has it afterwards', async () => {
  const both = [instance('a', [1]), instance('b', [1])];
  const { names, sync } = await mesh(both);
  await sync(both);
  expect(names()).toHaveLength(1);
});

it('has no unready slice at the IP address of a ready one, which Istio would hide', async () => {
  const { names, sync } = await mesh();
  await sync([instance('a', [1], false), instance('b', [2], false)]);
  expect(names()).toHaveLength(2);
  await sync([instance('a', [1]), instance('b', [2], false)]);
  expect(names()).toHaveLength(1);
});

it('gets a further port back that a drained or removed instance has shared', async () => {
  const { lost, sync } = await mesh();
  await sync([instance('a', [1, 9]), instance('b', [2, 9]), instance('c', [3, 9])]);
  await sync([instance('a', [1, 9]), instance('b', [2, 9]), instance('c', [3, 9], false)]);
  await sync([instance('a', [1, 9])]);
  expect(lost).toEqual([9, 9]);
});
