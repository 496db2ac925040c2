import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../../../../src/base/assert.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { Cluster } from '../../cluster/cluster.ts';
import type { MemberPlan } from '../../cluster/member-plan.ts';
import { until } from '../../fixtures/waiting.ts';
import { Disks } from './disks.ts';
import { Relay } from './relay.ts';
import { comesFrom } from './socket-owner.ts';
import { waitTimeoutMs } from './waiting.ts';

export type Side = 'callers' | 'providers';
export type LinkState = 'open' | 'cut' | 'refused';

export interface Member extends MemberPlan {
  readonly web: number;
  readonly dns: number;
  readonly configuration: string;
  readonly relays: Readonly<Record<Side, { readonly client: Relay; readonly web: Relay }>>;
  readonly peerRelay: Relay;
  readonly links: Record<Side, LinkState>;
  readonly cutPeers: Set<string>;
}

export const dnsTtlSeconds = 1;
export const local = (port: number): string => `127.0.0.1:${port}`;

/** Real members. Callers, providers and peers each reach them through their own relays. */
export class Members {
  readonly all: readonly Member[];
  readonly cluster: Cluster;
  readonly disks: Disks;
  #roles: Readonly<Record<string, Member | undefined>> | undefined;

  private constructor(directory: string, all: readonly Member[]) {
    this.all = all;
    this.disks = new Disks(directory);
    const environmentOf = (id: string): NodeJS.ProcessEnv => this.disks.environmentOf(id);
    // Detached like the callers: Linux shares processor time by session, so the callers would starve the members.
    this.cluster = new Cluster({ directory, members: all, detached: true, environmentOf });
  }

  static async plan(directory: string, count: number, settings: Readonly<Record<string, object>>): Promise<Members> {
    const ids = ['a', 'b', 'c', 'd', 'e'].slice(0, count);
    const all = await Promise.all(ids.map((id) => planMember(directory, id)));
    const initialMembers = all.map(({ id, client, peerRelay }) => ({
      id,
      client: local(client),
      peer: local(peerRelay.port),
    }));
    for (const member of all) {
      const names = ['client', 'peer', 'http', 'web', 'dns'] as const;
      const listen = Object.fromEntries(names.map((name) => [name, local(member[name])]));
      const dns = { ttlSeconds: dnsTtlSeconds, ...settings['dns'] };
      const own = { memberId: member.id, dataDirectory: join(directory, member.id), initialMembers, listen, dns };
      writeFileSync(member.configuration, stringify({ ...settings, ...own }));
    }
    return new Members(directory, all);
  }

  addresses(side: Side): string[] {
    return this.all.map(({ relays }) => local(relays[side].client.port));
  }

  /** Takes ids, `all`, `leader` and `follower-N`. The first use of a role fixes all roles, so a fault can be undone. */
  async select(names: readonly string[]): Promise<readonly Member[]> {
    if (names.includes('all')) return this.all;
    const byId = (name: string): Member | undefined => this.all.find(({ id }) => id === name);
    if (this.#roles === undefined && !names.every(byId)) {
      const leader = byId(await this.cluster.leader(waitTimeoutMs));
      const followers = this.all.filter((member) => member !== leader);
      this.#roles = { leader, ...Object.fromEntries(followers.map((member, i) => [`follower-${i + 1}`, member])) };
    }
    return names.map((name) => must(byId(name) ?? this.#roles?.[name], `member ${name}`));
  }

  async start(member: Member): Promise<void> {
    this.cluster.start(member.id);
    await this.#updateRelays(member);
    await until(
      () => {
        if (!this.cluster.isRunning(member.id)) throw new Error(this.cluster.logTail(member.id, 3));
        return this.cluster.statusOf(member.id);
      },
      `member ${member.id} to start`,
      waitTimeoutMs,
    );
  }

  async kill(member: Member, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.cluster.kill(member.id, signal);
    await this.#updateRelays(member);
  }

  async wipe(member: Member): Promise<void> {
    await this.kill(member);
    rmSync(this.cluster.dataDirectoryOf(member.id), { recursive: true, force: true });
  }

  async setLink(side: Side, member: Member, state: LinkState, roundTripMs: number): Promise<void> {
    member.links[side] = state;
    for (const relay of Object.values(member.relays[side])) {
      relay.roundTripMs = roundTripMs;
      relay.cut(() => state === 'cut');
    }
    await this.#updateRelays(member);
  }

  /** Cuts or restores the connections that `from` opens to `to`. */
  setPeerLink(from: Member, to: Member, isCut: boolean): void {
    if (isCut) to.cutPeers.add(from.id);
    else to.cutPeers.delete(from.id);
    to.peerRelay.cut((socket) => [...to.cutPeers].some((id) => comesFrom(socket, this.cluster.pidOf(id))));
  }

  /** Log lines about xDS resources that a caller rejected. Its calls may still work, with outdated resources. */
  rejections(): string[] {
    const lines = this.all.flatMap(({ id }) => readFileSync(this.cluster.logFileOf(id), 'utf8').split('\n'));
    return lines.filter((line) => line.includes('has rejected'));
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map((member) => this.kill(member)));
    await this.cluster.stop();
  }

  /** The relays of a dead member refuse connections, as its own ports do. */
  async #updateRelays({ id, links, peerRelay, relays }: Member): Promise<void> {
    const update = async (relay: Relay, state: LinkState): Promise<void> =>
      this.cluster.isRunning(id) && state !== 'refused' ? relay.listen() : relay.close();
    await update(peerRelay, 'open');
    for (const side of ['callers', 'providers'] as const) {
      for (const relay of Object.values(relays[side])) await update(relay, links[side]);
    }
  }
}

async function planMember(directory: string, id: string): Promise<Member> {
  const [client = 0, peer = 0, http = 0, web = 0, dns = 0] = await freePorts(5);
  const side = async (): Promise<Member['relays'][Side]> => ({
    client: await Relay.to(() => client),
    web: await Relay.to(() => web),
  });
  return {
    id,
    client,
    peer,
    http,
    web,
    dns,
    configuration: join(directory, `${id}.yaml`),
    relays: { callers: await side(), providers: await side() },
    peerRelay: await Relay.to(() => peer),
    links: { callers: 'open', providers: 'open' },
    cutPeers: new Set(),
  };
}
