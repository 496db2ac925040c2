/** Quotes a string as one sh argument. */
export function shellQuote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Like `shellQuote`, but quotes only if necessary. For suggested commands. */
export function quoteIfNeeded(text: string): string {
  return /^(?!=)[\w./:@%+=,-]+$/.test(text) ? text : shellQuote(text);
}
