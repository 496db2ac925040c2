// What a check may put into a request. Nothing of it can end a line, so a check cannot send headers or requests that it
// does not have. Older members store checks without looking at them: members ask here again before they use one.

/** A token of RFC 9110 section 5.6.2. */
const token = /^[A-Za-z0-9!#$%&'*+.^_`|~-]+$/;
/** Headers that the member sets: they say where a request ends, and whom it is for. */
const ownHeaders: ReadonlySet<string> = new Set(['host', 'connection', 'content-length', 'transfer-encoding']);

/** May be empty. */
export function isMethod(text: string): boolean {
  return /^[A-Za-z]*$/.test(text);
}

export function isHeaderName(text: string): boolean {
  return token.test(text) && !isOwnHeader(text);
}

/** Members set it themselves. */
export function isOwnHeader(name: string): boolean {
  return ownHeaders.has(name.toLowerCase());
}

/** Printable ASCII and spaces; may be empty. */
export function isHeaderValue(text: string): boolean {
  return /^[ -~]*$/.test(text);
}

/** The same without spaces. */
export function isVisible(text: string): boolean {
  return /^[!-~]*$/.test(text);
}
