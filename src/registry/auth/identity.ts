import type { RollcallError } from '../../base/errors.ts';

export const anonymous = 'anonymous';

/** Who calls, as their credential says it. */
export interface Identity {
  /** With where it comes from: `cert:NAME`, `token:NAME`, `jwt:ISSUER:SUBJECT`, `member:ID`, or `anonymous`. */
  readonly actor: string;
  /** Remote address and port. */
  readonly origin?: string;
  /** When the credential expires, Unix ms. Absent: never. */
  readonly expiresMs?: number;
  /** Of the token that names the caller. */
  readonly tokenHash?: string;
  /** Why a credential of the call does not count. */
  readonly problem?: RollcallError;
  /** Of a stream: what it was allowed to do, to be checked again when rights change. */
  readonly uses?: StreamUses;
}

const usesMax = 1_000;

/** What a stream was allowed to do: a method and a service for each. */
export class StreamUses {
  /** It uses the lease of another identity, which only operators may do. */
  hasForeignLease = false;
  readonly #uses = new Map<string, readonly [method: string, target: string]>();
  #isUnchecked = false;

  /** Something was not checked, or it was too much to remember. */
  get isUnchecked(): boolean {
    return this.#isUnchecked;
  }

  add(method: string, target: string): void {
    if (this.#uses.size >= usesMax) this.#isUnchecked = true;
    else this.#uses.set(`${method} ${target}`, [method, target]);
  }

  /** Something was allowed without a look at the rules. */
  leaveUnchecked(): void {
    this.#isUnchecked = true;
  }

  [Symbol.iterator](): IterableIterator<readonly [method: string, target: string]> {
    return this.#uses.values();
  }
}
