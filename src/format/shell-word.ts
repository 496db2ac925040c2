/** A text as one word of sh. */
export function shellWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** The same in advice for people: without quotes where the shell needs none. */
export function shownWord(text: string): string {
  return /^(?!=)[\w./:@%+=,-]+$/.test(text) ? text : shellWord(text);
}
