import { must } from '../../../src/base/assert.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import type { AppliedEntry } from '../../../src/core/state-machine/interfaces.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type {
  ApplyOutcome,
  ChangeEvent,
  Command,
  CommandBody,
  CommandResult,
  InstanceName,
} from '../../../src/core/state-machine/types.ts';
import { stateMachineLimits } from '../../../src/core/state-machine/types.ts';

/** Instances by `service/id`, as one namespace holds them. */
export type InstanceSet = ReadonlyMap<string, Uint8Array>;

export function specOf(name: InstanceName, text: string, port: number = 7400): Uint8Array {
  const out = new WireWriter();
  out.string(1, name.namespace).string(2, name.service).string(3, name.id).beginMessage(4);
  out.string(1, 'main').string(2, 'grpc').string(3, '127.0.0.1').uint(4, port).endMessage();
  return out.string(5, text).finish();
}

export function registerBody(name: InstanceName, text = '', leaseId = 0): CommandBody {
  const lifetime = leaseId === 0 ? ({ kind: 'persistent' } as const) : ({ kind: 'lease', leaseId } as const);
  return { kind: 'register', name, spec: specOf(name, text), lifetime, ifAbsent: false, ifIncarnation: 0 };
}

/** Drives a real state, and records its entries, its change events and the instances at every revision. */
export class RegistryDriver {
  readonly events: ChangeEvent[] = [];
  /** By revision. */
  readonly sets: ReadonlyMap<string, InstanceSet>[] = [new Map()];
  readonly #limits: typeof stateMachineLimits;
  readonly #entries: AppliedEntry[] = [];
  #state: RegistryState;
  #told = 0;

  constructor(historyRevisionsMax: number = stateMachineLimits.historyRevisionsMax) {
    this.#limits = { ...stateMachineLimits, historyRevisionsMax } as typeof stateMachineLimits;
    this.#state = new RegistryState(this.#limits);
  }

  get state(): RegistryState {
    return this.#state;
  }

  get revision(): number {
    return this.#state.position.revision;
  }

  execute(command: Command): CommandResult {
    const data = encodeBatch({ wallMs: 1_767_225_600_000, elapsedMs: 1, commands: [encodeCommand(command)] });
    const outcome = this.#applyEntry({ data });
    this.#record(outcome.events);
    return must(outcome.results[0], 'result');
  }

  raiseLevel(featureLevel: number): void {
    this.#applyEntry({ data: new Uint8Array(0), featureLevel });
  }

  #applyEntry(rest: Pick<AppliedEntry, 'data' | 'featureLevel'>): ApplyOutcome {
    const entry = { index: this.#entries.length + 1, term: 1, ...rest };
    this.#entries.push(entry);
    return this.#state.apply(entry);
  }

  apply(body: CommandBody): CommandResult {
    return this.execute({ actor: 'test', origin: 'here', reason: 'because', requestId: '', body });
  }

  register(service: string, id: string, text = ''): void {
    this.apply(registerBody({ namespace: 'default', service, id }, text));
  }

  deregister(service: string, id: string): void {
    this.apply({ kind: 'deregister', name: { namespace: 'default', service, id }, incarnation: 0 });
  }

  /** Returns the events applied since the last call. */
  takeTurn(): { readonly events: readonly ChangeEvent[]; readonly revision: number } {
    const events = this.events.slice(this.#told);
    this.#told = this.events.length;
    return { events, revision: this.revision };
  }

  /** Replaces the state object, as a snapshot install does. */
  replace(): number {
    const whole = new RegistryState(this.#limits);
    for (const entry of this.#entries) whole.apply(entry);
    const loaded = new RegistryState(this.#limits);
    loaded.beginLoad(whole.position);
    const records = [...whole.freeze().changes()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
    for (const { key, value } of records) if (value !== undefined) loaded.addLoaded(key, value);
    loaded.finishLoad();
    this.#state = loaded;
    this.#told = this.events.length;
    return loaded.position.revision;
  }

  /** The instances of a service, or of the whole namespace, at a revision. */
  setAt(revision: number, namespace: string, service: string): Map<string, Uint8Array> {
    const all = must(this.sets[revision], `set at ${revision}`).get(namespace) ?? new Map<string, Uint8Array>();
    return new Map([...all].filter(([key]) => service === '' || key.startsWith(`${service}/`)));
  }

  #record(events: readonly ChangeEvent[]): void {
    let last = must(this.sets.at(-1), 'last set');
    for (const event of events) {
      this.events.push(event);
      const { namespace, service, id } = event.name;
      const changed = new Map(last.get(namespace));
      if (event.kind === 'put') changed.set(`${service}/${id}`, event.view);
      else changed.delete(`${service}/${id}`);
      last = new Map([...last, [namespace, changed]]);
      this.sets[event.revision] = last;
    }
    // Changes of other tables have revisions too.
    while (this.sets.length <= this.revision) this.sets.push(last);
  }
}
