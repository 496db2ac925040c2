import { requireOf } from '../../base/system-program.ts';

/** The C library's allocator, which holds all buffers, and LevelDB's memory. */
export interface Allocator {
  /** Returns free pages to the kernel. glibc keeps them otherwise, where V8's heap cannot use them. */
  trim(): void;
}

/** The part of Koffi's interface that is used here. */
interface Koffi {
  load(library: string): { func(declaration: string): (...values: number[]) => number };
}

/** The parameters of mallopt(3). */
const [trimThreshold, mmapThreshold, arenaMax] = [-1, -3, -8];
const mib = 1024 * 1024;

/**
 * Tunes glibc's allocator for a member, unless environment variables already do. Call it before the thread pool is
 * busy, or each pool thread gets an arena that stays at its peak size. Returns undefined on other systems, or without
 * Koffi.
 */
export function tuneAllocator(environment: NodeJS.ProcessEnv = process.env): Allocator | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    const libc = (requireOf(import.meta.filename)(`@koromix/koffi-linux-${process.arch}`) as Koffi).load('libc.so.6');
    const [mallopt, trim] = [libc.func('int mallopt(int, int)'), libc.func('int malloc_trim(size_t)')];
    const isTuned = Object.keys(environment).some((name) => name.startsWith('MALLOC_'));
    if (!isTuned && environment['GLIBC_TUNABLES']?.includes('glibc.malloc.') !== true) {
      mallopt(arenaMax, 2);
      // By default these thresholds grow to 32 and 64 MiB, and every arena may then retain that much free memory.
      mallopt(mmapThreshold, 2 * mib);
      mallopt(trimThreshold, 4 * mib);
    }
    return { trim: () => void trim(0) };
  } catch {
    return undefined;
  }
}
