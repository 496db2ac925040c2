import type { Registry } from '../../core/state-machine/interfaces.ts';

/** Added to each revision, so that indexes exceed any that a client still has from a replaced Consul. */
const indexOffset = 2 ** 40;

/** Never decreases, even after a restore. */
export function indexOf(revision: number, { restored }: Pick<Registry, 'restored'>): number {
  return Math.max(revision, restored?.revision ?? 0) + indexOffset;
}

/** Converts a client's index. An index from another system matches no revision. */
export function revisionOf(index: number): number {
  return index > indexOffset ? index - indexOffset : Number.MAX_SAFE_INTEGER;
}

/** The data that a blocking query waits for. */
export interface Subject {
  /** Throws unless the caller may read it now. */
  readonly authorize: () => unknown;
  /** The revision of its last change. @param since The revision that the client has, if any. */
  revision(since: number | undefined): number;
  /** Resolves when it may have changed after this revision. Rejects with the signal's reason. */
  changed(since: number, signal: AbortSignal): Promise<unknown>;
}

/** Runs `wait`, and aborts its signal at the query's timeout. Rejects if the query fails for another reason. */
export type Hold = (wait: (signal: AbortSignal) => Promise<void>) => Promise<void>;

/**
 * Waits until the subject has changed or the query times out. Returns the index of the response.
 *
 * @param index From the request; 0 if the client has no response yet.
 */
export async function untilChanged(
  subject: Subject,
  index: number,
  state: () => Registry,
  hold: Hold,
): Promise<number> {
  const known = index - indexOffset;
  // An index from another cluster means nothing here. Revision 0 is valid: the cluster is empty.
  if (known < 0 || known > state().position.revision) return indexOf(subject.revision(undefined), state());
  const present = (): number => indexOf(subject.revision(known), state());
  if (present() > index) return present();
  const isRolledBack = (): boolean => state().position.revision < known;
  await hold(async (signal) => {
    while (!isRolledBack() && present() <= index) await subject.changed(known, signal);
  });
  return isRolledBack() ? indexOf(subject.revision(undefined), state()) : Math.max(index, present());
}
