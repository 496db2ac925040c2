/** Part of the format, like the functions below: a member halts at a command with an invalid key. */
export const keyBytesMax = 2_048;

/** Control characters are excluded because programs print keys, and lone surrogates because UTF-8 has none. */
export function hasKeyCharacters(text: string): boolean {
  return !/[\p{Cc}\p{Cs}]/u.test(text);
}

export function isKey(text: string): boolean {
  return text !== '' && Buffer.byteLength(text) <= keyBytesMax && hasKeyCharacters(text);
}

/** Whether the key is valid without the feature 'unicode-keys'. */
export function isBasicKey(key: string): boolean {
  return /^[!-~]{1,512}$/.test(key);
}
