import type { AppliedTurn } from '../../../src/core/replica/types.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { type CommandBody, type InstanceName, stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { ViewCache } from '../../../src/registry/api/views/view-cache.ts';
import { ManualClock } from '../fakes/manual-clock.ts';
import { specOf } from './registry-driver.ts';

/** A view cache on a real state, without a cluster. Instances are named `namespace/service/id`. */
export class ViewBench {
  readonly clock = new ManualClock();
  readonly cache: ViewCache;
  readonly memory = { isShort: false };
  readonly ports = new Map<string, number>();
  state = new RegistryState(stateMachineLimits);
  /** How many services readers have looked at. */
  visits = 0;
  #onApplied: ((turn: AppliedTurn) => void) | undefined;
  #onReplaced: ((revision: number) => void) | undefined;

  constructor(bytesMax?: number) {
    const access = { partsSeen: (_: unknown, pattern: string) => [pattern], sees: () => ++this.visits > 0 };
    this.cache = new ViewCache({ access, bytesMax, clock: this.clock, memory: this.memory, replica: this });
  }

  onApplied(listener: (turn: AppliedTurn) => void): () => void {
    this.#onApplied = listener;
    return () => undefined;
  }

  onReplaced(listener: (revision: number) => void): () => void {
    this.#onReplaced = listener;
    return () => undefined;
  }

  put(path: string, port: number): void {
    this.ports.set(path, port);
    this.#onApplied?.(this.#apply(registration(path, port)));
  }

  remove(path: string): void {
    this.ports.delete(path);
    this.#onApplied?.(this.#apply({ kind: 'deregister', name: nameOf(path), incarnation: 0 }));
  }

  /** Replaces the state by one with the present `ports`, without events, and at other revisions. */
  restore(): void {
    this.state = new RegistryState(stateMachineLimits);
    for (const [path, port] of this.ports) this.#apply(registration(path, port));
    this.#onReplaced?.(this.state.position.revision);
  }

  #apply(body: CommandBody): AppliedTurn {
    const commands = [encodeCommand({ actor: 'test', origin: 'test', reason: '', requestId: '', body })];
    const data = encodeBatch({ wallMs: 1, elapsedMs: 1, commands });
    const outcome = this.state.apply({ index: this.state.position.index + 1, term: 1, data });
    return { revision: this.state.position.revision, ...outcome };
  }
}

function nameOf(path: string): InstanceName {
  const [namespace = '', service = '', id = ''] = path.split('/');
  return { namespace, service, id };
}

function registration(path: string, port: number): CommandBody {
  const name = nameOf(path);
  const spec = specOf(name, '', port);
  return { kind: 'register', name, spec, lifetime: { kind: 'persistent' }, ifAbsent: false, ifIncarnation: 0 };
}
