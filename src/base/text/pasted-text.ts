// Detects characters pasted from web pages and word processors that YAML treats as letters.

const oddSpace = '[\\u00a0\\u1680\\u2000-\\u200b\\u202f\\u205f\\u2060\\u3000\\ufeff]';
const atEdge = new RegExp(`^${oddSpace}|${oddSpace}$|${oddSpace}#`);
const behindMark = new RegExp(`^-${oddSpace}|:${oddSpace}`);
/** Matches the positions where YAML expects whitespace. */
const inLine = new RegExp(`^[ \\t-]*${oddSpace}|[:,{[][ \\t]*${oddSpace}|${oddSpace}[ \\t]*(?:#|$)`);

/** Describes a paste error in an unquoted scalar, if any. @param isValue Whether it is a value in a map. */
export function pastedMistake(text: string, isValue: boolean): string | undefined {
  return atEdge.test(text) || (!isValue && behindMark.test(text)) ? oddSpaceIn(text) : undefined;
}

/** Finds paste errors in invalid YAML: code fences, and special spaces where YAML needs a normal one. */
export function pastedIn(text: string): { readonly line: number; readonly text: string }[] {
  return text.split('\n').flatMap((line, i) => {
    if (/^\s*```/.test(line)) return [{ line: i + 1, text: 'is a Markdown code fence; remove it' }];
    return inLine.test(line) ? [{ line: i + 1, text: oddSpaceIn(line) }] : [];
  });
}

function oddSpaceIn(text: string): string {
  const [found = ''] = new RegExp(oddSpace).exec(text) ?? [];
  const code = (found.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  const name = found === '\u00a0' ? 'a no-break space' : 'a special space';
  return `has ${name} (U+${code}), which counts as a letter; write a normal space`;
}
