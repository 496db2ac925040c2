import type { FileRegistry } from '@bufbuild/protobuf';
import type { Clock } from '../../base/clock.ts';
import type { GrpcCalls } from './grpc-calls.ts';
import { type ReflectionCall, reflect } from './reflection.ts';

const typeCacheLimits = {
  /** Cached gRPC services and types per registered service. */
  symbolsMax: 200,
  /** How long a failed lookup is cached. */
  againMs: 5_000,
} as const;

interface Known {
  readonly requestedMs: number;
  readonly types: Promise<FileRegistry>;
}

/** Caches the message types of one service. */
export class ServiceTypes {
  readonly #calls: GrpcCalls;
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();
  readonly #given: FileRegistry | undefined;
  #generation = 0;

  /** @param given Types from proto files; undefined: use server reflection. */
  constructor(calls: GrpcCalls, clock: Clock, given: FileRegistry | undefined) {
    this.#given = given;
    this.#calls = calls;
    this.#clock = clock;
  }

  /**
   * Returns the types for a symbol and its dependencies. Rejects with Problem.
   *
   * @param has Whether the cached types suffice. If not, the server may have newer ones.
   */
  async around(
    symbol: string,
    request: ReflectionCall,
    has: (types: FileRegistry) => boolean = () => true,
  ): Promise<FileRegistry> {
    if (this.#given !== undefined) return this.#given;
    const { againMs, symbolsMax } = typeCacheLimits;
    // New instances may run another version.
    const isOld = this.#generation !== this.#calls.generation;
    if (isOld || this.#known.size > symbolsMax) this.#known.clear();
    this.#generation = this.#calls.generation;
    const known = this.#known.get(symbol);
    const nowMs = this.#clock.monotonicMs();
    if (known !== undefined) {
      const types = await known.types.catch(() => undefined);
      if ((types !== undefined && has(types)) || nowMs - known.requestedMs < againMs) return known.types;
    }
    const types = reflect(symbol, request);
    this.#known.set(symbol, { requestedMs: nowMs, types });
    return types;
  }
}
