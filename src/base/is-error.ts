/** Jest gives a test its own `Error` class, so `instanceof` alone misses the errors of Node.js there. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}
