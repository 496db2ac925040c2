import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { Pool } from 'undici';
import { RollcallClient } from '../../../src/client/client.ts';
import type { Session } from '../../../src/client/session/session-types.ts';
import type { MemberPlan } from '../../../test/kit/cluster/member-plan.ts';
import { inLanes, nth, range, type Tasks } from './tasks.ts';

const perService = 10;
const perMachine = 20;
const heartbeatSeconds = 300;

/** The nth instance of a service. A deployment replaces it by one with the next serial number. */
interface Slot {
  readonly service: number;
  readonly machine: number;
  serial: number;
}

export const serviceName = (service: number): string => `service-${service}`;
/** One service in five is deployed, and has consumers on every interface. */
export const isDeployed = (service: number): boolean => service % 5 === 0;

function kindOf(service: number): 'session' | 'consul' | 'probed' {
  return service % 2 === 0 ? 'session' : service % 50 === 1 ? 'probed' : 'consul';
}

/** Nothing connects to these addresses: the members may check only 127.0.0.1. */
function addressOf(serial: number): string {
  return `10.${(serial >> 16) & 255}.${(serial >> 8) & 255}.${serial & 255}`;
}

function idOf({ serial, service }: Slot): string {
  return `${serviceName(service)}-${serial}`;
}

/** The registered side of the fleet: 50 % in sessions, 48 % through Consul's API, and 2 % that the members probe. */
export class Instances {
  readonly services: readonly number[];
  readonly #slots: readonly Slot[];
  readonly #deployed: readonly Slot[];
  readonly #withTtl: readonly Slot[];
  readonly #client: RollcallClient;
  readonly #pools: readonly Pool[];
  readonly #sessions = new Map<number, Session>();
  readonly #probed = range(perService).map(() => createServer((socket) => socket.destroy()));
  readonly #isQuiet: boolean;
  #serial: number;
  #replaced = 0;
  #failed = 0;

  /** @param isQuiet No pings or probes, which would hide the cost of a change. */
  constructor(members: readonly MemberPlan[], count: number, isQuiet: boolean) {
    this.services = range(Math.floor(count / perService));
    const { length } = this.services;
    // Neighbouring slots are of different services, and a machine has either sessions or Consul's registrations.
    this.#slots = range(length * perService).map((serial) => {
      const service = serial % length;
      return { service, serial, machine: 2 * Math.floor(serial / perMachine / 2) + (service % 2) };
    });
    this.#deployed = this.#slots.filter(({ service }) => isDeployed(service));
    this.#withTtl = this.#slots.filter(({ service }) => kindOf(service) === 'consul' && !isDeployed(service));
    this.#serial = count;
    this.#isQuiet = isQuiet;
    const servers = members.map(({ client }) => `127.0.0.1:${client}`);
    this.#client = new RollcallClient({ servers, callTimeoutMs: 45_000 });
    this.#pools = members.map(({ web }) => new Pool(`http://127.0.0.1:${web}`, { connections: 64 }));
  }

  async register(): Promise<void> {
    await Promise.all(this.#probed.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
    for (const kind of ['consul', 'probed', 'session']) {
      const slots = this.#slots.filter(({ service }) => kindOf(service) === kind);
      // Concurrent registrations on one Consul node would conflict.
      if (kind === 'consul') slots.sort((a, b) => (a.serial % (2 * perMachine)) - (b.serial % (2 * perMachine)));
      await inLanes(slots, 128, (slot) => this.#add(slot));
    }
  }

  /** One step of a rolling deployment, which is two changes. */
  async replaceNext(onAdding?: (service: number, address: string) => void): Promise<void> {
    const slot = nth(this.#deployed, this.#replaced++);
    const id = idOf(slot);
    slot.serial = this.#serial++;
    if (kindOf(slot.service) === 'consul') await this.#put(slot, `service/deregister/${id}`);
    else await this.#sessionOf(slot).deregister({ service: serviceName(slot.service), id });
    onAdding?.(slot.service, addressOf(slot.serial));
    await this.#add(slot);
  }

  startHeartbeats(tasks: Tasks): void {
    const total = this.#slots.filter(({ service }) => kindOf(service) === 'consul').length;
    // A heartbeat would end the failures of `failCheck`, which takes the other half.
    const slots = this.#withTtl.slice(this.#withTtl.length / 2);
    tasks.every(total / heartbeatSeconds, (turn) => this.#setCheck(nth(slots, turn), 'pass'));
  }

  /** Fails one more check, and lets an earlier one pass again. */
  async failCheck(onFailing: (id: string) => void): Promise<void> {
    const turn = this.#failed++;
    const slots = this.#withTtl.slice(0, this.#withTtl.length / 2);
    onFailing(idOf(nth(slots, turn)));
    await this.#setCheck(nth(slots, turn), 'fail');
    if (turn >= 20) await this.#setCheck(nth(slots, turn - 20), 'pass');
  }

  async close(): Promise<void> {
    this.#client.close();
    for (const server of this.#probed) server.close();
    await Promise.all(this.#pools.map((pool) => pool.destroy()));
  }

  #add(slot: Slot): Promise<unknown> {
    const [id, service, address] = [idOf(slot), serviceName(slot.service), addressOf(slot.serial)];
    const [tags, metadata] = [
      ['http', `team-${slot.service % 100}`],
      { commit: '4f09c2d1', environment: 'production' },
    ];
    const instance = { service, id, tags, metadata, endpoints: [{ protocol: 'grpc', address, port: 8_080 }] };
    const kind = kindOf(slot.service);
    if (kind === 'session') return this.#sessionOf(slot).register(instance);
    if (kind === 'consul') {
      const fields = { Name: service, ID: id, Address: address, Port: 8_080, Tags: tags, Meta: metadata };
      return this.#put(slot, 'service/register', { Check: { TTL: '24h', Status: 'passing' }, ...fields });
    }
    const { port } = nth(this.#probed, Math.floor(slot.serial / this.services.length)).address() as AddressInfo;
    const endpoints = [{ protocol: 'grpc', address: '127.0.0.1', port }];
    const probed = { ...instance, endpoints, ...(!this.#isQuiet && { check: { kind: 'tcp' } as const }) };
    return this.#client.register({ instance: probed, lifetime: { persistent: true } });
  }

  #sessionOf({ machine }: Slot): Session {
    const ttlMs = this.#isQuiet ? 86_400_000 : 30_000;
    const session = this.#sessions.get(machine) ?? this.#client.openSession({ ttlMs });
    this.#sessions.set(machine, session);
    return session;
  }

  #setCheck(slot: Slot, result: 'pass' | 'fail'): Promise<void> {
    return this.#put(slot, `check/${result}/service:${idOf(slot)}`);
  }

  async #put({ machine }: Slot, path: string, fields?: object): Promise<void> {
    const { body, statusCode } = await nth(this.#pools, machine).request({
      method: 'PUT',
      path: `/v1/agent/${path}`,
      headers: { 'x-forwarded-for': addressOf(2 ** 23 + machine) },
      body: JSON.stringify(fields) ?? '',
    });
    const text = await body.text();
    if (statusCode !== 200) throw new Error(`${path} got ${statusCode}: ${text}`);
  }
}
