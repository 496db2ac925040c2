import type { FileRegistry } from '@bufbuild/protobuf';
import type { Clock } from '../../base/clock.ts';
import type { GrpcCalls } from './grpc-calls.ts';
import { type Ask, reflect } from './reflection.ts';

export const typesBounds = {
  /** Services and types of one service in the registry. */
  symbolsMax: 200,
  /** What a server did not know is asked again after this. */
  againMs: 5_000,
} as const;

interface Known {
  readonly askedMs: number;
  readonly types: Promise<FileRegistry>;
}

/** What is known about the messages of one service. */
export class ServiceTypes {
  readonly #calls: GrpcCalls;
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();
  readonly #given: FileRegistry | undefined;
  #generation = 0;

  /** @param given Undefined: the instances say it. */
  constructor(calls: GrpcCalls, clock: Clock, given: FileRegistry | undefined) {
    this.#given = given;
    this.#calls = calls;
    this.#clock = clock;
  }

  /**
   * The types around a symbol. Rejects with Problem.
   *
   * @param has Whether they have what is needed; otherwise the server may have learnt it meanwhile.
   */
  async around(symbol: string, ask: Ask, has: (types: FileRegistry) => boolean = () => true): Promise<FileRegistry> {
    if (this.#given !== undefined) return this.#given;
    const { againMs, symbolsMax } = typesBounds;
    // Others may be of another version.
    const isOld = this.#generation !== this.#calls.generation;
    if (isOld || this.#known.size > symbolsMax) this.#known.clear();
    this.#generation = this.#calls.generation;
    const known = this.#known.get(symbol);
    const nowMs = this.#clock.monotonicMs();
    if (known !== undefined) {
      const types = await known.types.catch(() => undefined);
      if ((types !== undefined && has(types)) || nowMs - known.askedMs < againMs) return known.types;
    }
    const types = reflect(symbol, ask);
    this.#known.set(symbol, { askedMs: nowMs, types });
    return types;
  }
}
