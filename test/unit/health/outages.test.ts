// Reproduces the outages in docs/guides/health-checks.md, and verifies which instances get calls.
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ServiceSets } from '../../../src/registry/routing/service-sets.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { readText } from '../../kit/project/project.ts';
import { CheckedCluster } from '../../kit/support/health/checked-cluster.ts';

const { CheckFailure, CheckKind } = rollcall.v1;
const kinds = {
  tcp: CheckKind.CHECK_KIND_TCP,
  http: CheckKind.CHECK_KIND_HTTP,
  grpc: CheckKind.CHECK_KIND_GRPC,
  ttl: CheckKind.CHECK_KIND_TTL,
  host: CheckKind.CHECK_KIND_HOST,
} as const;
type Kind = keyof typeof kinds;
const services = Object.keys(kinds) as Kind[];

/** An instance's behaviour. `gone`: its host is down too. */
type Condition = 'works' | 'fails' | 'hangs' | 'gone';

const cluster = new CheckedCluster();
/** The outage affects the instance with odd ports, one of two per service. */
let suffering: Condition = 'works';
let other: Condition = 'works';
/** Members that reach no instance. */
const cutOff = new Set<string>();

const conditionOf = (port: number): Condition => (port % 2 === 1 ? suffering : other);

cluster.answer = (member, { kind, port }) => {
  const condition = conditionOf(port);
  if (cutOff.has(member) || condition === 'gone') return undefined;
  if (condition === 'works' || kind === 'tcp' || kind === 'host') return { failure: 0 };
  return condition === 'hangs' ? undefined : { failure: CheckFailure.CHECK_FAILURE_STATUS };
};

/** The service with the check `ttl` reports itself, at any member. */
function report(): void {
  for (const [id, port] of [['suffering', 1] as const, ['other', 2] as const]) {
    const condition = conditionOf(port);
    if (condition === 'hangs' || condition === 'gone') continue;
    const name = { namespace: 'default', service: 'ttl', id };
    const failing = condition === 'fails';
    cluster.health
      .get(cluster.running)
      ?.report({ name, failing, incarnation: 0 })
      .catch(() => undefined);
  }
  cluster.clock.setTimer(400, report);
}

/** Ids of the instances that `Resolve` returns. */
function called(service: Kind): string[] {
  const query = { namespace: 'default', service, endpoint: '', protocol: '', matcher: matchAll };
  const { set } = new ServiceSets().of(cluster.replica(cluster.running).state, query);
  return set.instances.map(({ id }) => id);
}

/** The documented result of an outage: for each kind of check, whether the affected instance gets calls. */
function promised(outage: string): Record<Kind, boolean> {
  const row = readText('docs/guides/health-checks.md')
    .split('\n')
    .find((line) => line.startsWith(`| ${outage}`));
  const [, , tcp = '', asked = '', ttl = ''] = row?.split('|').map((cell) => cell.trim()) ?? [];
  const isCalled = (cell: string): boolean => {
    if (!/^(?:not )?called\b/.test(cell)) throw new Error(`the page says of "${outage}": ${cell}`);
    return cell.startsWith('called');
  };
  return { tcp: isCalled(tcp), host: isCalled(tcp), http: isCalled(asked), grpc: isCalled(asked), ttl: isCalled(ttl) };
}

/** Runs until the outage is detected, and compares the result with the docs. */
async function expectPromised(outage: string): Promise<void> {
  await cluster.run(9_000);
  const promise = promised(outage);
  for (const service of services) {
    expect([service, called(service).toSorted()]).toEqual([
      service,
      promise[service] ? ['other', 'suffering'] : ['other'],
    ]);
  }
}

beforeAll(async () => {
  await cluster.startAll();
  await cluster.leader();
  for (const [place, service] of services.entries()) {
    const check = { kind: kinds[service], intervalMs: 1_000, timeoutMs: 500 };
    await cluster.add('suffering', 8_001 + 2 * place, check, service);
    await cluster.add('other', 8_002 + 2 * place, check, service);
  }
  report();
});

afterAll(() => cluster.stop());

it.each([
  ['fails', 'The application fails, and its port is still open.'],
  ['hangs', 'The instance hangs:'],
] as const)('an instance that %s is treated as documented, and recovers', async (condition, outage) => {
  suffering = condition;
  await expectPromised(outage);
  suffering = 'works';
  await cluster.until('everything is called', () => services.every((one) => called(one).length === 2) || undefined);
});

it('no single member that cannot reach the instances changes their status', async () => {
  for (const { id } of cluster.members) {
    cutOff.add(id);
    await expectPromised('One member cannot reach the instances, but others can.');
    cutOff.delete(id);
  }
});

it('if all instances fail, all are called', async () => {
  [suffering, other] = ['hangs', 'hangs'];
  await expectPromised('No instance of the service passes its check.');
  [suffering, other] = ['works', 'works'];
});

it('the instances of a zone that is gone are not called, even if the leader was there', async () => {
  suffering = 'gone';
  cluster.crash(await cluster.leader());
  await expectPromised('A zone is gone, with its instances and one member.');
  suffering = 'works';
  await cluster.until('everything is called', () => services.every((one) => called(one).length === 2) || undefined);
});
