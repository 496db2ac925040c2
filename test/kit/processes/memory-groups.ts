import { accessSync, constants, existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const v1Root = '/sys/fs/cgroup/memory';
const isV1 = existsSync(v1Root);

/** Where new groups go. Version 2 allows no children with limits in a group that has processes. */
function parentGroup(): string {
  if (!isV1) return '/sys/fs/cgroup';
  const own = join(v1Root, /:memory:(.*)/.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '');
  return existsSync(own) ? own : v1Root;
}

export function canLimitMemory(): boolean {
  try {
    accessSync(parentGroup(), constants.W_OK);
    return isV1 || readFileSync('/sys/fs/cgroup/cgroup.subtree_control', 'utf8').includes('memory');
  } catch {
    return false;
  }
}

/** A cgroup for each member, in which the kernel kills a process that exceeds the limit. Call `remove` at the end. */
export class MemoryGroups {
  readonly #directory: string;
  readonly #ids: readonly string[];

  /** @param limits In bytes, by the id of the member. */
  constructor(directory: string, limits: ReadonlyMap<string, number>) {
    this.#directory = directory;
    this.#ids = [...limits.keys()];
    for (const [id, bytes] of limits) {
      mkdirSync(this.#groupOf(id));
      writeFileSync(join(this.#groupOf(id), isV1 ? 'memory.limit_in_bytes' : 'memory.max'), String(bytes));
      const swap = join(this.#groupOf(id), isV1 ? 'memory.memsw.limit_in_bytes' : 'memory.swap.max');
      if (existsSync(swap)) writeFileSync(swap, String(isV1 ? bytes : 0));
    }
  }

  /** Writes a launcher for Cluster, which runs `command serve --config ID.yaml` in the group of that member. */
  launcher(command: readonly string[]): string {
    const file = join(this.#directory, 'in-group');
    const words = command.map((word) => `'${word}'`).join(' ');
    const script = `echo $$ > "${this.#groupOf('$(basename "$3" .yaml)')}/cgroup.procs"\nexec ${words} "$@"`;
    writeFileSync(file, `#!/bin/sh -e\n${script}\n`, { mode: 0o755 });
    return file;
  }

  /** The memory that the kernel cannot take back. */
  anonymousBytes(id: string): number {
    const stat = readFileSync(join(this.#groupOf(id), 'memory.stat'), 'utf8');
    return Number(/^(?:rss|anon) (\d+)/m.exec(stat)?.[1]);
  }

  remove(): void {
    for (const id of this.#ids) rmdirSync(this.#groupOf(id));
  }

  #groupOf(id: string): string {
    return join(parentGroup(), `${basename(this.#directory)}-${id}`);
  }
}
