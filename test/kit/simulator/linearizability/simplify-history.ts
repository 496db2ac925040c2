import { unreadContent } from './instance-state.ts';
import { IncarnationEnds } from './incarnation-ends.ts';
import { HistoryError, type InstanceOperation } from './types.ts';

interface Trace {
  writes: number;
  /** When the first read of it ended, and the incarnation that it showed. */
  readEnd: number;
  incarnation: number;
}

/**
 * Returns an equivalent history with fewer unknowns, with one new operation for each original.
 *
 * If unique content was read, its write took effect before the first such read ended. That resolves a lost response,
 * and a registration's incarnation. Unique content that nobody read is interchangeable, which makes open writes equal.
 * An operation on one incarnation has no effect once a later one was seen.
 */
export function simplifyHistory(history: readonly InstanceOperation[]): readonly InstanceOperation[] {
  const traces = new Map<string, Map<number, Trace>>();
  for (const operation of history) note(traces, operation);
  const ends = new IncarnationEnds(history);
  return history.map((operation) => {
    const content = writtenContent(operation);
    const trace = content === undefined ? undefined : traces.get(operation.key)?.get(content);
    return ends.bounded(trace?.writes === 1 ? simplified(operation, trace) : { ...operation });
  });
}

function note(traces: Map<string, Map<number, Trace>>, operation: InstanceOperation): void {
  const { key, end, output } = operation;
  const written = writtenContent(operation);
  const read = output?.kind === 'found' ? output : undefined;
  const content = written ?? read?.content;
  if (content === undefined) return;
  if (!Number.isSafeInteger(content) || content <= unreadContent) {
    throw new HistoryError(`${key}: content is ${content}, expected an integer from 1`);
  }
  let contents = traces.get(key);
  if (contents === undefined) traces.set(key, (contents = new Map<number, Trace>()));
  let trace = contents.get(content);
  if (trace === undefined) contents.set(content, (trace = { writes: 0, readEnd: Infinity, incarnation: 0 }));
  if (written !== undefined) trace.writes += 1;
  if (read === undefined || end >= trace.readEnd) return;
  trace.readEnd = end;
  trace.incarnation = read.incarnation;
}

function writtenContent({ input }: InstanceOperation): number | undefined {
  return input.kind === 'register' || input.kind === 'update' ? input.content : undefined;
}

function simplified(operation: InstanceOperation, { readEnd, incarnation }: Trace): InstanceOperation {
  const { input, start, end } = operation;
  if (input.kind !== 'register' && input.kind !== 'update') return { ...operation };
  if (readEnd === Infinity) return { ...operation, input: { ...input, content: unreadContent } };
  // A read that ended before the write began is a violation, which the search will report.
  if (end !== Infinity || readEnd < start) return { ...operation };
  const output =
    input.kind === 'register'
      ? ({ kind: 'registered', incarnation } as const)
      : ({ kind: 'updated', changed: true } as const);
  return { ...operation, end: readEnd, output };
}
