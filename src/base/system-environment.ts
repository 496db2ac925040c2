/** Reads an environment variable; undefined if it is unset or empty, as after `NAME=${UNSET}`. */
export function environmentValue(name: string): string | undefined {
  return process.env[name] || undefined;
}

/** Prints a warning the way Node does, so that `--no-warnings` and `process.on('warning')` apply. */
export function emitWarning(message: string): void {
  process.emitWarning(message, 'RollcallWarning');
}

/** The name of this runtime, unless it is Node.js. */
export function otherRuntime(): 'Bun' | 'Deno' | undefined {
  return (['Bun', 'Deno'] as const).find((name) => name in globalThis);
}
