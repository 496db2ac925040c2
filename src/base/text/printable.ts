// What others have registered or answered may hold characters that steer a terminal, or turn the order of a line
// around. They are shown and never sent.

/**
 * Controls, invisible formats such as those of direction, and separators of lines. Not U+200C and U+200D, which only
 * join or part letters: words of Persian and Hindi need them, and many emoji.
 */
const steering = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
/** The same without those that JSON escapes by itself. */
const steeringInJson = /(?![\u200c\u200d])[\u007f-\u009f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** One line for people: each such character is seen as U+FFFD. */
export function printable(text: string): string {
  return text.replace(steering, '\ufffd');
}

/** JSON that means the same, with each such character as `\uXXXX`. */
export function printableJson(json: string): string {
  return json.replace(steeringInJson, (character) =>
    // Two units where it lies above U+FFFF.
    Array.from({ length: character.length }, (_, i) => escapeOf(character.charCodeAt(i))).join(''),
  );
}

function escapeOf(unit: number): string {
  return `\\u${unit.toString(16).padStart(4, '0')}`;
}
