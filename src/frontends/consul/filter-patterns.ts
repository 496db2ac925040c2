import { RE2JS, RE2JSException } from 're2js';
import { ServerError } from './request.ts';

/** Matching takes linear time, but cannot pause. These limits keep one step below about 100 ms. */
const patternLimits = {
  /** All patterns of a filter together; see `sizeOf`. */
  sizeMax: 2_000,
  /** Pattern size times text length, summed over one list entry. */
  stepsMax: 2_000_000,
} as const;

export class InvalidFilter extends ServerError {
  constructor(problem: string) {
    super(`Failed to create boolean expression evaluator: ${problem}`);
  }
}

/** The regular expressions of one filter, in the syntax of Go. */
export class FilterPatterns {
  #size = 0;
  #steps = 0;

  /** @throws InvalidFilter */
  compile(source: string): (text: string) => boolean {
    const { sizeMax, stepsMax } = patternLimits;
    this.#size += sizeOf(source);
    if (this.#size > sizeMax) {
      throw new InvalidFilter(`the patterns expand to more than ${sizeMax} characters; shorten them or use * for {n}`);
    }
    const pattern = compiled(source);
    return (text) => {
      this.#steps += pattern.programSize() * text.length;
      if (this.#steps > stepsMax) throw new ServerError('filter: the patterns are too large for a field this long');
      // `test` would cache automaton states for as long as the response lasts.
      return pattern.matcher(text).find();
    };
  }

  startEntry(): void {
    this.#steps = 0;
  }
}

function compiled(source: string): RE2JS {
  try {
    return RE2JS.compile(source);
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    throw new InvalidFilter(`Failed to compile regular expression ${JSON.stringify(source)}: ${error.message}`);
  }
}

/** An upper bound on the cost of compiling: the length with counted repetitions written out. */
function sizeOf(source: string): number {
  const count = (pattern: RegExp): number => source.match(pattern)?.length ?? 0;
  // Unicode classes are large tables, and case folding visits each character of a range.
  const foldedRanges = /\(\?[a-zU]*i/.test(source) ? count(/-(?:\\x\{|\\?[^ -~])/g) : 0;
  let size = source.length + 20 * count(/\\p/gi) + 250 * foldedRanges;
  let factor = 1;
  // An empty quotation, which ends in `\E`, may stand between a group and its count.
  for (const [, group, min = '', max = ''] of source.matchAll(/(\)|\\E)?\{(\d{1,4})(?:,(\d{0,4}))?\}/g)) {
    const times = Math.max(Number(min), Number(max), 1);
    if (group === undefined) size += times;
    else factor *= times;
  }
  return size * factor;
}
