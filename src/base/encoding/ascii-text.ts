/** Most names, tags and zones are shorter. */
export const rememberedBytesMax = 24;
/** String cache, indexed by hash. On a collision, the later string wins. */
const remembered = Array.from({ length: 4_096 }, () => '');

/**
 * Decodes ASCII; undefined for other bytes. Most short strings recur, and comparing with a cached one is cheaper than
 * the call into Node.js that creates a string.
 */
export function asciiText(bytes: Uint8Array, start: number, end: number): string | undefined {
  for (let at = start; at < end; at += 1) if ((bytes[at] as number) >= 0x80) return undefined;
  if (end - start > rememberedBytesMax) return newText(bytes, start, end);
  let hash = 0;
  for (let at = start; at < end; at += 1) hash = (hash * 31 + (bytes[at] as number)) & 0xffffff;
  const place = hash % remembered.length;
  const known = remembered[place] as string;
  if (known.length === end - start && standsAt(known, bytes, start)) return known;
  return (remembered[place] = newText(bytes, start, end));
}

function standsAt(text: string, bytes: Uint8Array, start: number): boolean {
  for (let i = 0; i < text.length; i += 1) if (text.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}

function newText(bytes: Uint8Array, start: number, end: number): string {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return buffer.toString('latin1', start, end);
}
