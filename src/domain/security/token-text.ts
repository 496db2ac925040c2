import { createHash } from 'node:crypto';

/** Rollcall tokens begin with this, so that people and scanners recognise them. */
export const tokenPrefix = 'rct_';
export const tokenSecretBytes = 32;
/** Hexadecimal digits of 128 bits. A UUID has 36 characters. */
const lengthMin = 32;
/** A token has to fit into the headers of a request. */
const lengthMax = 1_024;

/** How a token is stored and looked up: SHA-256 in hexadecimal digits. */
export function hashOfToken(token: string): string {
  return createHash('sha256').update(token).digest('hex');
}

/** Returns why the text is not acceptable as a token, without revealing it; undefined if it is. */
export function tokenProblem(text: string): string | undefined {
  if (!/^[!-~]*$/.test(text)) return 'contains a space, a line break or another invalid character';
  const { length } = text;
  if (length < lengthMin) return `has ${length} characters; with less than ${lengthMin}, somebody could guess it`;
  return length > lengthMax ? `has ${length} characters, must have at most ${lengthMax}` : undefined;
}
