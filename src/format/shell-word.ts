/** Quotes a string as one sh argument. */
export function shellWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Like `shellWord`, but quotes only if necessary. For suggested commands. */
export function shownWord(text: string): string {
  return /^(?!=)[\w./:@%+=,-]+$/.test(text) ? text : shellWord(text);
}
