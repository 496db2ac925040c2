import { printParseErrorCode, stripComments, visit } from 'jsonc-parser';
import { FileError } from '../../base/text/file-text.ts';
import { pastedIn } from '../../base/text/pasted-text.ts';

// The reader of YAML also reads JSON, and keeps its lines and the digits of its numbers. But it would take a comment
// for a part of the next key, so JSON is first validated by its own rules.

/** Between concatenated documents, as `jq` prints them. */
const documentStart = /^(?=[{[])(?<=[}\]]\s*\n)/m;

const causes: Partial<Record<ReturnType<typeof printParseErrorCode>, string>> = {
  InvalidSymbol: 'write names and text in double quotes, and comments after //',
  CommaExpected: 'a comma is missing',
  ColonExpected: 'a colon is missing',
  CloseBraceExpected: 'a brace is not closed',
  CloseBracketExpected: 'a bracket is not closed',
  UnexpectedEndOfComment: 'a comment is not closed',
  UnexpectedEndOfString: 'a quote is not closed on its line',
  InvalidEscapeCharacter: 'a backslash begins no valid escape; write it twice',
  InvalidCharacter: 'a text has a control character; write it as an escape, such as \\t',
};

/**
 * Replaces the comments of JSON by spaces. Returns YAML as it is.
 *
 * @param isJson Otherwise the text counts as JSON only if it has such comments.
 * @throws FileError if the JSON is invalid.
 */
export function withoutJsonComments(text: string, file: string, isJson = false): string {
  if (!isJson && !hasJsonComment(text)) return text;
  let firstLine = 1;
  const bare = stripComments(text, ' ');
  for (const document of bare.split(documentStart)) {
    const onError = (code: number, _offset: number, _length: number, line: number): never => {
      const cause = causes[printParseErrorCode(code)] ?? 'check its quotes, commas and brackets';
      const problems = [...pastedIn(text), { line: firstLine + line, text: `is not valid JSON: ${cause}` }];
      throw new FileError(problems.map((problem) => ({ file, field: '', ...problem })));
    };
    try {
      visit(document, { onError }, { allowTrailingComma: true, allowEmptyContent: true });
    } catch (error) {
      // The reader of YAML reports a text that is nested too deeply.
      if (!(error instanceof RangeError)) throw error;
    }
    firstLine += document.split('\n').length - 1;
  }
  return bare;
}

/** In YAML such as `{ url: http://web }`, the slashes follow a colon. */
function hasJsonComment(text: string): boolean {
  if (!/^\s*(?:[{[]|\/[/*])/.test(text)) return false;
  const bare = stripComments(text, ' ');
  return text
    .matchAll(/(?<![a-z]:)\/[/*]/gi)
    .some(({ index }) => bare[index] === ' ' && bare[index - 1] === text[index - 1]);
}
