// Validates the parts of a check's HTTP request. Line breaks are rejected, to prevent header and request injection.
// Older members store checks unvalidated, so each check is validated again before use.

/** A token of RFC 9110 section 5.6.2. */
const token = /^[A-Za-z0-9!#$%&'*+.^_`|~-]+$/;
/** Headers that the member sets, because they control framing and routing. */
const ownHeaders: ReadonlySet<string> = new Set(['host', 'connection', 'content-length', 'transfer-encoding']);

/** May be empty. */
export function isMethod(text: string): boolean {
  return /^[A-Za-z]*$/.test(text);
}

export function isHeaderName(text: string): boolean {
  return token.test(text) && !isOwnHeader(text);
}

export function isOwnHeader(name: string): boolean {
  return ownHeaders.has(name.toLowerCase());
}

/** Printable ASCII and spaces; may be empty. */
export function isHeaderValue(text: string): boolean {
  return /^[ -~]*$/.test(text);
}

/** Printable ASCII without spaces; may be empty. */
export function isVisible(text: string): boolean {
  return /^[!-~]*$/.test(text);
}
