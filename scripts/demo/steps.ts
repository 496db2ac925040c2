import { RollcallClient } from '../../src/client/client.ts';
import { rollcall } from '../../src/gen/rollcall.js';
import type { FleetProcess } from './fleet-process.ts';
import { checkHealth } from './health-call.ts';
import { stepTimeoutMs } from './machine.ts';
import { type ProbeWrite, WriteProbe } from './write-probe.ts';
import { until } from '../../test/kit/fixtures/waiting.ts';
import { assertNoFailure, discoverExactly, killedOf, type Scene, statusOf, watchOf } from './scene.ts';
import { duration } from './screen.ts';
import { ShownWatch } from './shown-watch.ts';

/** One thing that is shown and checked. */
export interface Step {
  readonly title: string;
  /** Runs the step and resolves with its measurement. Rejects if a check fails. */
  readonly run: (scene: Scene) => Promise<string>;
}

export const steps: readonly Step[] = [
  { title: 'Three members agree on a leader', run: startMembers },
  { title: 'A fleet registers itself with leases', run: startFleet },
  { title: 'A client discovers the fleet and calls it', run: callFleet },
  { title: 'A service is killed and its lease expires', run: killService },
  { title: 'The leader is killed, registration continues', run: killLeader },
  { title: 'The leases survive the change of leader', run: leasesSurvive },
  { title: 'The killed member returns and catches up', run: memberReturns },
];

const leaderRole = rollcall.v1.MemberRole.MEMBER_ROLE_LEADER;

/** Services and how many of each. */
const fleetPlan: readonly (readonly [service: string, count: number])[] = [
  ['greeter', 4],
  ['billing', 2],
];
const victim = 'greeter/greeter-3';
const newcomer = ['greeter', 'greeter-5'] as const;
/** Registrations before the leader is killed, so that the pause is seen between two of them. */
const beatsBefore = 20;

async function startMembers(scene: Scene): Promise<string> {
  const { screen, stage } = scene;
  const startMs = performance.now();
  for (const { id, client, http } of stage.plans) {
    const pid = stage.startMember(id);
    screen.line(`member ${id}`, `pid ${pid}  clients 127.0.0.1:${client}  http://127.0.0.1:${http}/metrics`);
  }
  const leader = await stage.cluster.leader(stepTimeoutMs);
  const tookMs = performance.now() - startMs;
  const status = await statusOf(scene, leader);
  const kept = status.boot > 1 ? `, start ${status.boot} on this data` : ', on new data';
  screen.line(`member ${leader}`, `leads in term ${status.term} at revision ${status.revision}${kept}`);
  return `${leader} leads in term ${status.term}, ${duration(tookMs)} after the start`;
}

async function startFleet(scene: Scene): Promise<string> {
  const { screen, stage, client } = scene;
  const watch = new ShownWatch(client, screen, stepTimeoutMs);
  scene.watch = watch;
  await until(() => watch.begun, 'the first batch of the watch', stepTimeoutMs);
  const startMs = performance.now();
  const servers = stage.cluster.clientAddresses;
  const names = fleetPlan.flatMap(([service, count]) =>
    Array.from({ length: count }, (_, i) => [service, `${service}-${i + 1}`] as const),
  );
  const fleet = names.map(([service, id]) => stage.startService(service, id, servers));
  await Promise.all(fleet.map((service) => registered(scene, service)));
  await until(() => fleet.every((each) => isSeen(watch, each)), 'the watch to see the whole fleet', stepTimeoutMs);
  const slowest = Math.max(...fleet.map(({ registerMs }) => registerMs));
  const tookMs = performance.now() - startMs;
  return `${fleet.length} processes in ${duration(tookMs)}, slowest registration ${duration(slowest)}`;
}

async function callFleet(scene: Scene): Promise<string> {
  const { screen } = scene;
  let calls = 0;
  let slowest = 0;
  for (const [service] of fleetPlan) {
    const response = await discoverExactly(scene, service);
    const { found, member, revision, durationMs } = response;
    screen.line(
      'discover',
      `${service}: ${found.length} by ${member} at revision ${revision} in ${duration(durationMs)}`,
    );
    for (const { id, address } of found) {
      const health = await checkHealth(address, service, stepTimeoutMs);
      screen.line('call', `${id}  ${address}  Health/Check  ${health.status}  ${duration(health.durationMs)}`);
      if (health.status !== 'SERVING') throw new Error(`${id} at ${address} answered ${health.status}`);
      calls++;
      slowest = Math.max(slowest, health.durationMs);
    }
  }
  return `${calls} of ${calls} answered SERVING, slowest call ${duration(slowest)}`;
}

async function killService(scene: Scene): Promise<string> {
  const { screen, stage, ttlMs } = scene;
  const watch = watchOf(scene);
  const condemned = stage.fleet.find(({ name }) => name === victim);
  if (condemned === undefined) throw new Error(`${victim} is not running`);
  screen.alarm(
    condemned.id,
    `pid ${condemned.pid ?? ''} killed with SIGKILL, ${ttlMs / 1_000} s to live from its last renewal`,
  );
  const killedAtMs = performance.now();
  await stage.killService(condemned);
  const removal = () =>
    watch.removals.find(({ name, incarnation }) => name === victim && incarnation >= condemned.incarnation);
  await until(() => removal() !== undefined, `the watch to see ${victim} leave`, stepTimeoutMs);
  const seen = removal();
  if (seen?.cause !== 'lease-expired') throw new Error(`${victim} was removed by ${seen?.cause ?? ''}, not by expiry`);
  const afterKillMs = Math.max(0, seen.atMs - killedAtMs);
  const afterRenewalMs = seen.atMs - condemned.renewedAtMs;
  const { found, revision } = await discoverExactly(scene, condemned.service);
  screen.line('discover', `${condemned.service}: ${found.map(({ id }) => id).join(', ')} at revision ${revision}`);
  return `${duration(afterKillMs)} from kill to event, ${duration(afterRenewalMs)} from its last renewal`;
}

async function killLeader(scene: Scene): Promise<string> {
  const { screen, stage } = scene;
  const leader = await stage.cluster.leader(stepTimeoutMs);
  const survivors = stage.plans.filter(({ id }) => id !== leader).map(({ id }) => id);
  const servers = survivors.map((id) => stage.addressOf(id));
  const writer = new RollcallClient({ servers, callTimeoutMs: stepTimeoutMs });
  try {
    const pulse = new WriteProbe(writer);
    screen.line('writer', `registers over and over through ${survivors.join(' and ')}`);
    await until(() => pulse.sentAfter(0).length >= beatsBefore, `${beatsBefore} registrations`, stepTimeoutMs);
    const status = await statusOf(scene, leader);
    const fleet = new Map(stage.fleet.map((each) => [each, each.incarnation]));
    screen.alarm(
      `member ${leader}`,
      `leads in term ${status.term}; pid ${stage.cluster.pidOf(leader) ?? ''} killed with SIGKILL`,
    );
    const atMs = performance.now();
    await stage.killMember(leader);
    scene.killed = { id: leader, atMs, appliedIndex: status.appliedIndex, fleet };
    const [next, member] = await Promise.all([elected(scene, atMs), firstBeat(scene, pulse, atMs)]);
    await registered(scene, stage.startService(newcomer[0], newcomer[1], servers));
    await pulse.stop();
    return `${duration(pulse.longestGapMs())} without a write; ${next} leads, ${member} answered first`;
  } finally {
    writer.close();
  }
}

/** The survivors' new leader. */
async function elected({ screen, stage }: Scene, killedAtMs: number): Promise<string> {
  const leader = await stage.cluster.leader(stepTimeoutMs);
  const afterMs = performance.now() - killedAtMs;
  const term = (await stage.cluster.statusOf(leader))?.term ?? 0;
  screen.line(`member ${leader}`, `leads in term ${term}, known to both ${duration(afterMs)} after the kill`);
  return leader;
}

/** The member that acknowledged the first registration that was sent after the kill. */
async function firstBeat({ screen }: Scene, pulse: WriteProbe, killedAtMs: number): Promise<string> {
  const look = (): Promise<ProbeWrite | undefined> => Promise.resolve(pulse.sentAfter(killedAtMs)[0]);
  const beat = await until(look, 'a registration after the leader was killed', stepTimeoutMs);
  const afterMs = beat.acknowledgedAtMs - killedAtMs;
  screen.line('writer', `first registration acknowledged by ${beat.member}, ${duration(afterMs)} after the kill`);
  return beat.member;
}

async function leasesSurvive(scene: Scene): Promise<string> {
  const { screen, stage, ttlMs } = scene;
  const { fleet, atMs } = killedOf(scene);
  // Require a renewal more than one TTL after the kill, when renewals by the old leader have run out.
  const isRenewed = (service: FleetProcess): boolean => service.renewedAtMs > atMs + ttlMs;
  await until(
    () => {
      for (const service of fleet.keys()) assertNoFailure(service);
      return [...fleet.keys()].every(isRenewed);
    },
    'a renewal of each lease by the new leader',
    stepTimeoutMs,
  );
  for (const [service] of fleetPlan) await discoverExactly(scene, service);
  const afterMs = performance.now() - atMs;
  screen.line(
    'fleet',
    `all renewed ${duration(afterMs)} after the kill: ${[...fleet.keys()].map(({ id }) => id).join(', ')}`,
  );
  const expired = [...fleet].filter(([service, incarnation]) => service.incarnation !== incarnation);
  for (const [service] of expired) {
    assertNoFailure(service);
    screen.alarm(service.id, `could not renew its lease for ${duration(ttlMs)}, and registered again`);
  }
  const left = stage.fleet.length;
  return `${fleet.size - expired.length} of ${fleet.size} kept their incarnation; ${left} instances with the newcomer`;
}

async function memberReturns(scene: Scene): Promise<string> {
  const { screen, stage, client } = scene;
  const watch = watchOf(scene);
  const { id, appliedIndex } = killedOf(scene);
  const startMs = performance.now();
  screen.line(`member ${id}`, `started again, pid ${stage.startMember(id)}`);
  await statusOf(scene, id);
  const statuses = await stage.cluster.converged(stepTimeoutMs);
  const tookMs = performance.now() - startMs;
  for (const [member, { role, appliedIndex: applied, stateHash }] of statuses) {
    screen.line(
      `member ${member}`,
      `applied ${applied}  state ${stateHash}  ${role === leaderRole ? 'leads' : 'follows'}`,
    );
  }
  await asksOnly(scene, id);
  const held = await until(
    async () => {
      const { services } = await client.listServices({});
      const count = services.reduce((sum, { instances }) => sum + instances, 0);
      return watch.instances.size === count ? count : undefined;
    },
    'the watch to hold the instances of the registry',
    stepTimeoutMs,
  );
  screen.line(
    'watch',
    `holds the same ${held} instances after ${watch.events} events, ${watch.interruptions} broken streams`,
  );
  const index = statuses.get(id)?.appliedIndex ?? 0;
  return `applied ${index} on all, ${duration(tookMs)} after its start; ${appliedIndex} when it was killed`;
}

/** Checks that the restarted member serves an up-to-date, linearizable read. */
async function asksOnly(scene: Scene, id: string): Promise<void> {
  const { screen, stage } = scene;
  const client = new RollcallClient({ servers: stage.addressOf(id), callTimeoutMs: stepTimeoutMs });
  try {
    const [service] = newcomer;
    const { revision: known } = watchOf(scene);
    const { header } = await client.discover({ service });
    if (header.revision < known) throw new Error(`${id} answered at revision ${header.revision}, older than ${known}`);
    const { found, member, revision } = await discoverExactly({ ...scene, client }, service);
    screen.line(
      'discover',
      `${service}: ${found.map((each) => each.id).join(', ')} by ${member} at revision ${revision}`,
    );
  } finally {
    client.close();
  }
}

/** Waits for a fleet process to register, and prints the result. */
async function registered({ screen }: Scene, service: FleetProcess): Promise<void> {
  await until(
    () => {
      assertNoFailure(service);
      return service.incarnation > 0;
    },
    `${service.name} to be registered`,
    stepTimeoutMs,
  );
  const { id, pid, address, member, registerMs } = service;
  screen.line(id, `pid ${pid ?? ''}  serves ${address}  registered through ${member} in ${duration(registerMs)}`);
}

function isSeen(watch: ShownWatch, service: FleetProcess): boolean {
  return watch.instances.get(service.name)?.incarnation === service.incarnation;
}
