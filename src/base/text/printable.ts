// Untrusted text may contain terminal control characters or bidirectional overrides. They are made visible and never
// written to the terminal as they are.

/**
 * Control characters, format characters (such as bidi marks) and line separators. U+200C and U+200D are allowed: they
 * only join or separate letters, and Persian, Hindi and many emoji need them.
 */
const unsafeCharacters = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
/** Like `unsafeCharacters`, without the characters that JSON already escapes. */
const steeringInJson = /(?![\u200c\u200d])[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Replaces each unsafe character with U+FFFD, which leaves a single line. */
export function printable(text: string): string {
  return text.replace(unsafeCharacters, '\ufffd');
}

/** Equivalent JSON with each unsafe character escaped as `\uXXXX`. */
export function printableJson(json: string): string {
  return json.replace(steeringInJson, (character) =>
    // Characters above U+FFFF have two UTF-16 units.
    Array.from({ length: character.length }, (_, i) => escapeOf(character.charCodeAt(i))).join(''),
  );
}

function escapeOf(unit: number): string {
  return `\\u${unit.toString(16).padStart(4, '0')}`;
}
