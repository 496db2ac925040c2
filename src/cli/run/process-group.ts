import { readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isLinux } from '../../base/system-platform.ts';

/** Initial and maximum poll interval while waiting for a group to exit. */
const lookMsMin = 10;
const lookMsMax = 500;

/**
 * Signals a process, or a process group if `pid` is negative. Returns false if it has ended, or this user may not
 * signal it.
 */
export function send(signal: NodeJS.Signals | 0, pid: number): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

/** Resolves with true when no process of the group runs any more, or with false once `isOver` says so. */
export async function groupEnded(group: number, isOver: () => boolean): Promise<boolean> {
  for (let pauseMs = lookMsMin; isGroupRunning(group); pauseMs = Math.min(lookMsMax, pauseMs * 2)) {
    if (isOver()) return false;
    await sleep(pauseMs);
  }
  return true;
}

export function isGroupRunning(group: number): boolean {
  return send(0, -group) && membersOf(group)?.length !== 0;
}

/** A blocked signal counts as handled, because some programs read it through signalfd. */
const signalMasks = { handle: /^Sig(?:Blk|Cgt):\s*(\w+)/gm, ignore: /^SigIgn:\s*(\w+)/gm } as const;

/** The processes in the group that handle or ignore the signal. Undefined if the OS does not expose that. */
export function processesThat(
  what: keyof typeof signalMasks,
  signal: NodeJS.Signals,
  group: number,
): number[] | undefined {
  const bit = 1n << BigInt(constants.signals[signal] - 1);
  return membersOf(group)?.filter((pid) => {
    const masks = procText(`${pid}/status`).matchAll(signalMasks[what]);
    return [...masks].some(([, bits]) => (BigInt(`0x${bits}`) & bit) !== 0n);
  });
}

/**
 * The running processes in the group; undefined without /proc. Excludes zombies, which may never be reaped in a
 * container.
 */
function membersOf(group: number): number[] | undefined {
  if (!isLinux()) return undefined;
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      // After the name, which may contain anything: state, parent, group.
      const [, state, of] = /^.*\) (\w) \d+ (\d+) /s.exec(procText(`${pid}/stat`)) ?? [];
      return Number(of) === group && state !== 'Z' && state !== 'X';
    });
}

/** Empty if the process has just ended. */
function procText(name: string): string {
  try {
    return readFileSync(`/proc/${name}`, 'latin1');
  } catch {
    return '';
  }
}
