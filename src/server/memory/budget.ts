import { totalmem } from 'node:os';
import type { LogLine } from '../replica-log.ts';

const mib = 1024 * 1024;

/** Below this, a full history leaves no memory for instances. */
const recommendedBytesMin = 384 * mib;

/** `limits.memoryBytes`. */
export type MemorySetting = number | 'auto' | 'off';

/** The memory limit of this process's cgroup, or Infinity. */
export function containerLimit(reported: number = process.constrainedMemory(), machine: number = totalmem()): number {
  // Without a limit, Node.js reports 0 or a number near 2^63 or 2^64.
  return reported > 0 && reported <= machine ? reported : Infinity;
}

/** Returns the budget, which is Infinity if there is none, and the log line that explains it. */
export function chooseBudget(setting: MemorySetting, containerBytes: number): { bytes: number; line: LogLine } {
  const configured = typeof setting === 'number' ? setting : Infinity;
  const bytes = setting === 'off' ? Infinity : Math.min(configured, containerBytes);
  if (bytes === Infinity) return { bytes, line: { level: 'debug', message: 'no memory budget', fields: {} } };
  const source = bytes === configured ? 'limits.memoryBytes' : 'the limit of the container';
  const problems = [
    ...(bytes < configured && configured < Infinity ? ['limits.memoryBytes is above that limit; lower it'] : []),
    ...(bytes < recommendedBytesMin ? [`a busy member needs at least ${recommendedBytesMin / mib} MiB`] : []),
  ];
  const message = [`the memory budget is ${Math.floor(bytes / mib)} MiB, from ${source}`, ...problems].join('; ');
  return { bytes, line: { level: problems.length > 0 ? 'warn' : 'info', message, fields: { budgetBytes: bytes } } };
}
