/** The blocks of a PEM file, including truncated ones, without the text between them. */
export function pemParts(text: string): readonly string[] {
  const parts = text.match(/-----BEGIN[^]+?(?:-----END [^-]*-----|(?=-----BEGIN)|$)/g) ?? [];
  return parts.map((part) => `${part}\n`);
}
