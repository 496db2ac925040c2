import { readlinkSync } from 'node:fs';
import { setPriority } from 'node:os';

/** Nice value of the consensus thread, if the system allows it. */
export const consensusNice = -10;
/** The limit on nice values (`ulimit -e`) that allows it without a capability: see setrlimit(2). */
export const niceLimit: number = 20 - consensusNice;

/**
 * Gives the calling thread a higher priority than the others of its service or container. Heartbeats and votes are
 * little work, but would otherwise wait for the calls of this member. Between services, Linux compares only their
 * weights. Returns false and changes nothing if the system does not allow it:
 * that needs Linux, and a suitable limit on nice values or CAP_SYS_NICE.
 */
export function raiseThreadPriority(): boolean {
  try {
    // "<process>/task/<thread>": Linux keeps a nice value for each thread.
    setPriority(Number(readlinkSync('/proc/thread-self').split('/').at(-1)), consensusNice);
    return true;
  } catch {
    return false;
  }
}

/** The text for the log. */
export function priorityText(isRaised: boolean): string {
  return isRaised
    ? 'raised the priority of the consensus thread'
    : 'the thread that holds elections waits for its turn like any other: on a busy machine raise the limit on nice ' +
        `values to ${niceLimit} (systemd: LimitNICE=${consensusNice}; containers: ulimits)`;
}
