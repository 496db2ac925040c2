import { addAbortListener } from 'node:events';

export interface LinkedSignal {
  readonly signal: AbortSignal;
  /** Stops following the sources. An abort does that too. */
  readonly unlink: () => void;
}

/** A source gets one listener for all its links: Node.js warns above ten, and searches them for each new one. */
const linksBySource = new WeakMap<AbortSignal, Set<(reason: unknown) => void>>();

function abortLinks(this: AbortSignal): void {
  for (const abort of linksBySource.get(this) ?? []) abort(this.reason);
}

/**
 * Returns a signal that aborts with the first of its sources. It replaces `AbortSignal.any`, whose signals stay
 * in memory as long as a source lives and they have a listener.
 */
export function linkSignals(...signals: readonly (AbortSignal | null | undefined)[]): LinkedSignal {
  const sources = signals.filter((source) => source !== null && source !== undefined);
  const controller = new AbortController();
  const unlink = (): void => {
    for (const source of sources) {
      const links = linksBySource.get(source);
      if (links?.delete(abort) && links.size === 0) source.removeEventListener('abort', abortLinks);
    }
  };
  const abort = (reason: unknown): void => {
    unlink();
    controller.abort(reason);
  };
  for (const source of sources) {
    if (source.aborted) {
      abort(source.reason);
      break;
    }
    const links = linksBySource.get(source) ?? new Set();
    if (links.size === 0) addAbortListener(source, abortLinks);
    linksBySource.set(source, links.add(abort));
  }
  return { signal: controller.signal, unlink };
}
