export interface AgentLog {
  info(message: string): void;
  warn(message: string): void;
  /** An internal error. */
  error(error: unknown): void;
}

export function messageOf(error: unknown): string {
  // A host name with several addresses fails with one error for each.
  if (error instanceof AggregateError) return error.errors.map(messageOf).join('; ');
  return error instanceof Error ? error.message : String(error);
}
