import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { posix } from 'node:path';

/** Returns '' for a file that cannot be read. */
export type ReadText = (path: string) => string;

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * The lowest enforced limit of this process's cgroup and its ancestors, or Infinity. `process.constrainedMemory()`
 * is no substitute: it reports a soft limit as well, and misses that of a parent, such as a systemd slice.
 */
export function containerLimit(read: ReadText = readText, machineBytes: number = totalmem()): number {
  const groups = read('/proc/self/cgroup');
  // Where both versions are mounted, the memory controller belongs to version 1 if that lists it.
  const [, groupV1] = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(groups) ?? [];
  const group = groupV1 ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (group === undefined) return Infinity;
  const isV1 = groupV1 !== undefined;
  const limits = foldersOf(group, mountOf(read('/proc/self/mountinfo'), isV1)).flatMap((folder) => {
    // Above `memory.high`, the kernel stalls the process, which is no better for a member than a kill.
    if (!isV1) return [read(`${folder}/memory.max`), read(`${folder}/memory.high`)];
    // This figure includes the ancestors that a container cannot see.
    const [, inherited = ''] = /^hierarchical_memory_limit (\d+)$/m.exec(read(`${folder}/memory.stat`)) ?? [];
    return [read(`${folder}/memory.limit_in_bytes`), inherited];
  });
  // Without a limit, the files say `max`, or a number near 2^63.
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0 && bytes <= machineBytes));
}

interface Mount {
  /** The group that is mounted. */
  readonly root: string;
  readonly folder: string;
}

function mountOf(mountinfo: string, isV1: boolean): Mount {
  const usual = isV1 ? '/sys/fs/cgroup/memory' : '/sys/fs/cgroup';
  const mounts = mountinfo.split('\n').flatMap((line): Mount[] => {
    const [place = '', fileSystem = ''] = line.split(' - ');
    const [type, , options = ''] = fileSystem.split(' ');
    const [root = '', folder = ''] = place.split(' ').slice(3).map(unescaped);
    return (isV1 ? type === 'cgroup' && options.split(',').includes('memory') : type === 'cgroup2')
      ? [{ root, folder }]
      : [];
  });
  return mounts.findLast(({ folder }) => folder === usual) ?? mounts[0] ?? { root: '/', folder: usual };
}

function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** The folders of a group and of its ancestors, as far as they are mounted. */
function foldersOf(group: string, { root, folder }: Mount): string[] {
  const names = posix.relative(root, group).split('/').filter(Boolean);
  if (names[0] === '..') return [folder];
  return [folder, ...names.map((_, i) => posix.join(folder, ...names.slice(0, i + 1)))];
}
