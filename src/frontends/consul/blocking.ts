import type { Registry } from '../../core/state-machine/interfaces.ts';

/**
 * What is added to a revision, so that an index of this cluster is above every one that a client brings from a Consul
 * that was here before.
 */
const indexOffset = 2 ** 40;

/** Never falls, not even after the cluster was restored from a backup. */
export function indexOf(revision: number, { restored }: Pick<Registry, 'restored'>): number {
  return Math.max(revision, restored?.revision ?? 0) + indexOffset;
}

/** The revision of an index that a client brings. One from elsewhere is that of no change. */
export function revisionOf(index: number): number {
  return index > indexOffset ? index - indexOffset : Number.MAX_SAFE_INTEGER;
}

/** Something that a client of Consul can wait for. */
export interface Subject {
  /** Throws unless the caller may read it now. */
  readonly authorize: () => unknown;
  /** Of its last change. @param since A revision that the caller knows; undefined: none. */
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
  // An index from elsewhere says nothing about this cluster. 0 is the revision of one that is still empty.
  if (known < 0 || known > state().position.revision) return indexOf(subject.revision(undefined), state());
  const present = (): number => indexOf(subject.revision(known), state());
  if (present() > index) return present();
  const isRolledBack = (): boolean => state().position.revision < known;
  await hold(async (signal) => {
    while (!isRolledBack() && present() <= index) await subject.changed(known, signal);
  });
  return isRolledBack() ? indexOf(subject.revision(undefined), state()) : Math.max(index, present());
}
