import { type Copy, SyncError } from './connector.ts';

/** Checks which cluster owns the copies, so that staging with production's config cannot remove production's. */
export class Owner {
  readonly cluster: string;
  readonly #clusters: Set<string>;
  #takesOver: boolean;

  constructor(cluster: string, takesOver: boolean) {
    this.cluster = cluster;
    this.#clusters = new Set([cluster]);
    this.#takesOver = takesOver;
  }

  /** False once it has read the target. */
  get takesOver(): boolean {
    return this.#takesOver;
  }

  /** @returns True: some copies were taken over just now. @throws SyncError if another cluster has made one. */
  check(copies: readonly Copy[]): boolean {
    const others = new Set(copies.flatMap(({ cluster }) => cluster ?? []).filter((id) => !this.#clusters.has(id)));
    const [other] = others;
    if (other !== undefined && !this.#takesOver) {
      throw new SyncError(
        `the copies there belong to another cluster of Rollcall (${other}), so nothing was changed; ` +
          'give this registry another name, or add --take-over if this cluster replaces that one',
      );
    }
    // Only once: two clusters would take the copies from each other for ever.
    this.#takesOver = false;
    for (const id of others) this.#clusters.add(id);
    return other !== undefined;
  }
}
