/** Reads an environment variable; undefined if it is unset or empty, as after `NAME=${UNSET}`. */
export function environmentValue(name: string): string | undefined {
  return process.env[name] || undefined;
}
