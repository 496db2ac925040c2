import { z } from 'zod';
import { must } from '../../../../src/base/assert.ts';
import { RollcallClient, type Session, type InstanceInput } from '../../../../src/client/index.ts';
import { freePortRange } from '../../fixtures/free-ports.ts';
import type { Arrivals } from './arrivals.ts';
import { Backend, checkPath } from './backend.ts';
import { local, type Members } from './members.ts';
import { backendAddress, hostNameOf, isIsolated, silence } from './network.ts';
import { eventually, waitTimeoutMs } from './waiting.ts';

export const providerSchema = z
  .strictObject({
    service: z.string().default('web'),
    namespace: z.string().default('default'),
    version: z.string().optional(),
    zone: z.string().optional(),
    weight: z.int().optional(),
    tags: z.array(z.string()).optional(),
    metadata: z.record(z.string(), z.string()).optional(),
    registration: z.enum(['persistent', 'session', 'consul', 'none']).default('persistent'),
    ttlMs: z.int().optional(),
    check: z.boolean().default(false),
    /** The interval and the timeout of the check. */
    checkMs: z.int().default(1_000),
    deregisterAfter: z.string().optional(),
    hostName: z.boolean().default(false),
    /** A backend that crashes, and leaves its address and port to this one. */
    replaces: z.string().optional(),
    /** Further instances with their own addresses, all served by this backend. */
    copies: z.int().positive().optional(),
  })
  .superRefine((spec, context) => {
    const native = ['persistent', 'session'];
    const users = {
      ttlMs: ['session'],
      deregisterAfter: ['consul'],
      copies: ['persistent'],
      version: native,
      zone: native,
      weight: native,
    };
    for (const [field, kinds] of Object.entries(users)) {
      if (field in spec && !kinds.includes(spec.registration)) {
        context.addIssue({ code: 'custom', path: [field], message: `needs the registration ${kinds.join(' or ')}` });
      }
    }
  });
type ProviderSpec = z.infer<typeof providerSchema>;

export interface Provider {
  readonly backend: Backend;
  readonly spec: ProviderSpec;
  readonly instance: InstanceInput;
  session?: Session;
  /** Set while its machine is off. */
  powerOn?: (() => void) | undefined;
}

/** The backends of a scenario and their registrations. */
export class Providers {
  readonly #all = new Map<string, Provider>();
  readonly #ports = new Map<string, number>();
  readonly #members: Members;
  readonly #arrivals: Arrivals;
  readonly #client: RollcallClient;

  constructor(members: Members, arrivals: Arrivals) {
    this.#members = members;
    this.#arrivals = arrivals;
    this.#client = new RollcallClient({
      servers: members.addresses('providers'),
      callTimeoutMs: waitTimeoutMs,
      attemptTimeoutMs: 15_000,
    });
  }

  get(name: string): Provider {
    return must(this.#all.get(name), `backend ${name}`);
  }

  /** Stands in for the well-known port that a user of A records has. */
  portAt(address: string): number {
    return must(this.#ports.get(address), `a backend at ${address}`);
  }

  async add(name: string, spec: ProviderSpec): Promise<void> {
    if (this.#all.has(name)) throw new Error(`backend ${name} already exists`);
    if (spec.copies !== undefined && !isIsolated) throw new Error('copies need `isolated: true`');
    const former = spec.replaces === undefined ? undefined : this.get(spec.replaces);
    const port = former?.backend.port ?? (await freePortRange(1));
    const address = former?.backend.address ?? this.#newAddress(port);
    if (former !== undefined) this.crash(former);
    const backend = new Backend(name, address, port, (...call) => this.#arrivals.record(...call));
    const provider = { backend, spec, instance: instanceOf(name, backend.address, port, spec) };
    this.#all.set(name, provider);
    await this.start(provider);
    const copies = Array.from({ length: spec.copies ?? 0 }, (_, i) =>
      instanceOf(`${name}-${i + 1}`, this.#newAddress(port), port, spec),
    );
    while (copies.length > 0) {
      await this.#client.batchRegister({ instances: copies.splice(0, 250), lifetime: { persistent: true } });
    }
  }

  async start(provider: Provider): Promise<void> {
    const { backend, instance, spec } = provider;
    provider.powerOn?.();
    provider.powerOn = undefined;
    await backend.listen(spec.copies === undefined ? backend.address : '0.0.0.0');
    if (spec.registration === 'persistent') await this.#client.register({ instance, lifetime: { persistent: true } });
    if (spec.registration === 'consul') await this.#consul('register', spec, consulServiceOf(provider));
    if (spec.registration === 'session') {
      provider.session = this.#client.openSession({ ttlMs: spec.ttlMs ?? 30_000 });
      await provider.session.register(instance);
    }
  }

  crash({ backend, session }: Provider): void {
    session?.abandon();
    backend.close();
  }

  powerOff(provider: Provider): void {
    provider.powerOn ??= silence(provider.backend.address, provider.backend.port);
    this.crash(provider);
  }

  async deregister({ backend: { name: id }, session, spec }: Provider): Promise<void> {
    if (spec.registration === 'consul') await this.#consul(`deregister/${id}`, spec, {});
    else if (session !== undefined && session.state !== 'ended') await session.close();
    else await this.#client.deregister({ namespace: spec.namespace, service: spec.service, id });
  }

  close(): void {
    for (const provider of this.#all.values()) {
      provider.powerOn?.();
      this.crash(provider);
    }
    this.#client.close();
  }

  #newAddress(port: number): string {
    const address = backendAddress(this.#ports.size);
    this.#ports.set(address, port);
    return address;
  }

  #consul(path: string, { namespace }: ProviderSpec, body: object): Promise<void> {
    const { all } = this.#members;
    let attempt = 0;
    return eventually(async () => {
      const { port } = must(all[attempt++ % all.length], 'a member').relays.providers.web;
      const request = { method: 'PUT', body: JSON.stringify(body), signal: AbortSignal.timeout(15_000) };
      const response = await fetch(`http://${local(port)}/v1/agent/service/${path}?ns=${namespace}`, request);
      if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    });
  }
}

function instanceOf(id: string, ip: string, port: number, spec: ProviderSpec): InstanceInput {
  const { metadata, namespace, service, tags, version, weight, zone } = spec;
  const address = spec.hostName ? hostNameOf(ip) : ip;
  const endpoints = ['http', 'grpc'].map((protocol) => ({ name: protocol, protocol, address, port }));
  const check = spec.check
    ? ({ kind: 'http', path: checkPath, intervalMs: spec.checkMs, timeoutMs: spec.checkMs } as const)
    : undefined;
  return { namespace, service, id, endpoints, version, zone, weight, tags, metadata, check };
}

function consulServiceOf({ backend: { address: ip, name, port }, spec }: Provider): object {
  const address = spec.hostName ? hostNameOf(ip) : ip;
  const check = {
    HTTP: `http://${address}:${port}${checkPath}`,
    Interval: `${spec.checkMs}ms`,
    Timeout: `${spec.checkMs}ms`,
    DeregisterCriticalServiceAfter: spec.deregisterAfter,
  };
  return {
    Name: spec.service,
    ID: name,
    Address: address,
    Port: port,
    Tags: spec.tags,
    Meta: spec.metadata,
    Check: spec.check ? check : undefined,
  };
}
