/** The state hashes at the last applied entries, for comparison between members. */
export class StateHashes {
  readonly #capacity: number;
  readonly #hashes = new Map<number, string>();

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Call it with increasing indexes. */
  record(index: number, hash: string): void {
    this.#hashes.set(index, hash);
    if (this.#hashes.size <= this.#capacity) return;
    const oldest = this.#hashes.keys().next();
    if (oldest.done !== true) this.#hashes.delete(oldest.value);
  }

  /** Undefined if the index is not applied yet, or its hash is forgotten. */
  at(index: number): string | undefined {
    return this.#hashes.get(index);
  }

  /** Called after a snapshot has replaced the state. */
  clear(): void {
    this.#hashes.clear();
  }
}

/** The result of comparing hashes at one index. */
export type HashComparison =
  /** Too few responses for a decision. */
  | { readonly kind: 'open' }
  | { readonly kind: 'agreed'; readonly hash: string }
  /** A majority agrees, and these members differ from it. */
  | { readonly kind: 'odd'; readonly members: readonly string[]; readonly hash: string }
  /** All members have answered, but no hash has a majority. */
  | { readonly kind: 'split' };

/** Compares the hashes of members at one index. `voters` is the number of voters. */
export function judgeHashes(hashes: ReadonlyMap<string, string>, voters: number): HashComparison {
  const votes = new Map<string, number>();
  for (const hash of hashes.values()) votes.set(hash, (votes.get(hash) ?? 0) + 1);
  const quorum = Math.floor(voters / 2) + 1;
  for (const [hash, count] of votes) {
    if (count < quorum) continue;
    const members = [...hashes].filter(([, reported]) => reported !== hash).map(([member]) => member);
    return members.length === 0 ? { kind: 'agreed', hash } : { kind: 'odd', members, hash };
  }
  return hashes.size === voters ? { kind: 'split' } : { kind: 'open' };
}
