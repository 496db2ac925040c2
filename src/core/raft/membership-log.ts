import { assert, InvariantError, must } from '../../base/assert.ts';
import { supportedLevels } from '../../domain/feature-levels.ts';
import type { Membership, MembershipCause } from './membership.ts';
import {
  checkFeatureLevel,
  decodeMembershipEntry,
  isFeatureLevelData,
  isMembershipData,
  isSystemData,
} from './system-entries.ts';
import type { Entry } from './types.ts';

interface Held {
  /** The index of the membership entry; at most the base index if the membership came with the log base. */
  readonly index: number;
  readonly membership: Membership;
  /** Who requested the change, if the entry records it. */
  readonly cause: MembershipCause | undefined;
}

/**
 * All memberships in the retained log, starting with the one at its base. The last is the effective one: it applies as
 * soon as its entry is appended, committed or not (thesis, section 4.1). Truncating that entry makes the previous
 * membership effective again.
 */
export class MembershipLog {
  /** Never empty; indexes rise. */
  #held: Held[];

  readonly #levelMax: number;

  /**
   * @param base Membership at the index where the retained log begins; `entries` are those of the retained log.
   * @param levelMax The highest feature level that this build supports.
   */
  constructor(baseIndex: number, base: Membership, entries: readonly Entry[], levelMax: number = supportedLevels.max) {
    this.#levelMax = levelMax;
    this.#held = [{ index: baseIndex, membership: base, cause: undefined }];
    this.append(entries);
  }

  get inForce(): Membership {
    return this.#last.membership;
  }

  /** The index of the effective membership's entry; at most the base index if it came with the log base. */
  get index(): number {
    return this.#last.index;
  }

  /** Who requested the effective membership, if known. */
  get cause(): MembershipCause | undefined {
    return this.#last.cause;
  }

  /** The membership at an index of the retained log, including its base. */
  at(index: number): Membership {
    for (let at = this.#held.length - 1; at > 0; at--) {
      const held = this.#held[at];
      if (held !== undefined && held.index <= index) return held.membership;
    }
    return must(this.#held[0], 'membership at the base').membership;
  }

  /**
   * Takes note of entries that were appended.
   *
   * @throws InvariantError for a system entry that cannot be read; StorageError 'refused' for a feature level that this
   *   build does not support.
   */
  append(entries: readonly Entry[]): void {
    for (const { index, data } of entries) {
      if (!isSystemData(data)) continue;
      if (isMembershipData(data)) {
        assert(index > this.index, () => `membership at ${index} follows one at ${this.index}`);
        this.#held.push({ index, ...decodeMembershipEntry(data) });
      } else if (isFeatureLevelData(data)) {
        checkFeatureLevel(data, this.#levelMax);
      } else {
        throw new InvariantError(
          `entry ${index} is a system entry of kind ${data[0]}, which this version does not know`,
        );
      }
    }
  }

  /** The log was truncated after `index`. */
  cutTo(index: number): void {
    while (this.#held.length > 1 && this.index > index) this.#held.pop();
  }

  /** The log was compacted up to `index`. */
  compactTo(index: number): void {
    const kept = this.#held.findLastIndex((held) => held.index <= index);
    if (kept > 0) this.#held = this.#held.slice(kept);
  }

  /** The log restarts at a snapshot. */
  restartAt(index: number, membership: Membership): void {
    this.#held = [{ index, membership, cause: undefined }];
  }

  get #last(): Held {
    return must(this.#held.at(-1), 'membership in force');
  }
}
