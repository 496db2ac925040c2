import type { rollcall } from '../../../src/gen/rollcall.js';
import { FakeMember, v1 } from './fake-member.ts';

type Response = rollcall.v1.WatchResponse.$Properties;
type Spec = rollcall.v1.InstanceSpec.$Properties;

interface OpenWatch {
  readonly service: string;
  readonly send: (response: Response) => void;
}

/** A fake member that serves instances to watches. Its state survives an outage. */
export class RegistryDouble {
  readonly #instances = new Map<string, Spec>();
  readonly #watches = new Set<OpenWatch>();
  #revision = 1;
  #member: FakeMember | undefined;
  #port = 0;
  /** All watches that were ever opened. */
  opened = 0;

  static async start(): Promise<RegistryDouble> {
    const registry = new RegistryDouble();
    await registry.start();
    return registry;
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  get watches(): number {
    return this.#watches.size;
  }

  /** Starts the member, or restarts it at the same address. */
  async start(): Promise<void> {
    this.#member = await FakeMember.start(
      {
        watch: (stream) => {
          const own = new Map<number, OpenWatch>();
          const forget = (): void => {
            for (const watch of own.values()) this.#watches.delete(watch);
          };
          stream.on('cancelled', forget).on('error', forget);
          stream.on('data', (bytes: Buffer) => {
            const { cancel, create } = v1.WatchRequest.decode(bytes);
            const cancelled = own.get(cancel?.watchId ?? 0);
            if (cancelled !== undefined) this.#watches.delete(cancelled);
            if (create === undefined || create === null) return;
            const { service, watchId } = v1.WatchCreate.create(create);
            const send = (response: Response): void =>
              void stream.write(Buffer.from(v1.WatchResponse.encode({ watchId, ...response }).finish()));
            const watch = { service, send };
            own.set(watchId, watch);
            this.#open(watch);
          });
        },
      },
      this.#port,
    );
    this.#port = this.#member.port;
  }

  kill(): void {
    this.#member?.kill();
    this.#watches.clear();
  }

  /** Registers an instance, or changes it. */
  put(spec: Spec & { readonly service: string; readonly id: string }): void {
    const event = { kind: v1.WatchEventKind.WATCH_EVENT_KIND_PUT, ...this.#view(spec, this.#revision + 1) };
    this.#instances.set(`${spec.service}/${spec.id}`, spec);
    this.#tell(spec.service, event);
  }

  remove(service: string, id: string): void {
    this.#instances.delete(`${service}/${id}`);
    const kind = v1.WatchEventKind.WATCH_EVENT_KIND_DELETE;
    this.#tell(service, { kind, revision: this.#revision + 1, key: { namespace: 'default', service, id } });
  }

  #open(watch: OpenWatch): void {
    this.opened++;
    this.#watches.add(watch);
    const there = [...this.#instances.values()].filter(({ service }) => service === watch.service);
    const events = there.map((spec) => ({
      kind: v1.WatchEventKind.WATCH_EVENT_KIND_PUT,
      ...this.#view(spec, this.#revision),
    }));
    watch.send({ kind: v1.WatchBatchKind.WATCH_BATCH_KIND_SNAPSHOT, toRevision: this.#revision, events });
  }

  #view(spec: Spec, revision: number): Pick<rollcall.v1.WatchEvent.$Properties, 'revision' | 'instance'> {
    return { revision, instance: { spec, meta: { incarnation: revision, modifyRevision: revision } } };
  }

  #tell(service: string, event: rollcall.v1.WatchEvent.$Properties): void {
    const fromRevision = this.#revision;
    this.#revision++;
    const kind = v1.WatchBatchKind.WATCH_BATCH_KIND_DELTA;
    for (const watch of this.#watches) {
      const events = watch.service === service ? [event] : [];
      const isQuiet = events.length === 0;
      const batch = { fromRevision, toRevision: this.#revision, events };
      watch.send({ kind: isQuiet ? v1.WatchBatchKind.WATCH_BATCH_KIND_PROGRESS : kind, ...batch });
    }
  }
}
