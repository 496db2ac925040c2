/** The parts of a file in PEM format, without the text between them. One that is cut off is among them. */
export function pemParts(text: string): readonly string[] {
  const parts = text.match(/-----BEGIN[^]+?(?:-----END [^-]*-----|(?=-----BEGIN)|$)/g) ?? [];
  return parts.map((part) => `${part}\n`);
}
