import type { LogLine } from '../telemetry/replica-log.ts';

const mib = 1024 * 1024;

/** Below this, a full history leaves no memory for instances. */
const recommendedBytesMin = 384 * mib;

/** V8 gives up on a heap that stays above 80 % of its limit, and loading a state takes up to a fifth more than its size. */
export const usableHeapShare = 2 / 3;

/** `limits.memoryBytes`. */
export type MemorySetting = number | 'auto' | 'off';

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
