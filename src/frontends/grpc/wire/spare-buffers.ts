/** Smaller buffers are taken from Node's own pool. */
const bytesMin = 4 * 1024;
const bytesMax = 128 * 1024;
const countMax = 32;

const spares: Buffer<ArrayBuffer>[] = [];

/**
 * A write buffer, reused where possible. V8 counts buffers towards its old generation, so a new one for each
 * write to many watchers can cause several full collections a second. The result may be longer, and is not cleared.
 */
export function takeBuffer(bytes: number): Buffer<ArrayBuffer> {
  const spare = isWorthKeeping(bytes) ? spares.pop() : undefined;
  // Drop other spares: an oversized one would let a stalled client hold more memory than is counted.
  const fits = spare !== undefined && spare.length >= bytes && spare.length <= 2 * bytes;
  if (fits) return spare;
  return bytes < bytesMin ? Buffer.allocUnsafe(bytes) : Buffer.allocUnsafeSlow(bytes);
}

/** The callback for the last write of a buffer. Undefined: it is not worth keeping. */
export function returnWhenWritten(buffer: Buffer<ArrayBuffer>): ((error?: Error | null) => void) | undefined {
  if (!isWorthKeeping(buffer.length)) return undefined;
  return (error) => {
    if (!error && spares.length < countMax) spares.push(buffer);
  };
}

function isWorthKeeping(bytes: number): boolean {
  return bytes >= bytesMin && bytes <= bytesMax;
}
