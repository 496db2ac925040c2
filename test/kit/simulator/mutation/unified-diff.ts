// Applies unified diffs more strictly than `applyPatch`: each hunk must match in exactly one place.
import { parsePatch, type StructuredPatch } from 'diff';

interface Hunk {
  /** The hunk's declared start line in the old file, from 1. Used only in error messages. */
  readonly line: number;
  readonly before: readonly string[];
  readonly after: readonly string[];
}

interface FilePatch {
  /** From the root of the repository. */
  readonly path: string;
  readonly hunks: readonly Hunk[];
}

export interface UnifiedDiff {
  /** The text before the first file. */
  readonly head: string;
  readonly files: readonly FilePatch[];
  readonly linesRemoved: number;
  readonly linesAdded: number;
}

/** Reads a diff of existing files, each named as `a/PATH` and `b/PATH`. Throws an Error that begins with `name`. */
export function parseDiff(name: string, text: string): UnifiedDiff {
  const start = text.search(/^--- /m);
  try {
    if (start === -1) throw new Error('no file is named');
    const patches = parsePatch(text.slice(start));
    const lines = patches.flatMap(({ hunks }) => hunks.flatMap((hunk) => hunk.lines));
    const count = (sign: string): number => lines.filter((line) => line.startsWith(sign)).length;
    const head = text.slice(0, start).trim();
    return { head, files: patches.map(filePatchOf), linesRemoved: count('-'), linesAdded: count('+') };
  } catch (error) {
    throw new Error(`${name}: ${(error as Error).message}`, { cause: error });
  }
}

function filePatchOf({ oldFileName = '', newFileName, hunks }: StructuredPatch): FilePatch {
  const path = oldFileName.slice('a/'.length);
  if (newFileName !== `b/${path}`) throw new Error(`${oldFileName} is not the head of an existing file`);
  if (hunks.length === 0) throw new Error(`${path} has no hunk`);
  const without = (sign: string, lines: readonly string[]): string[] =>
    lines.filter((line) => !line.startsWith(sign)).map((line) => line.slice(1));
  return {
    path,
    hunks: hunks.map(({ oldStart, lines }) => ({
      line: oldStart,
      before: without('+', lines),
      after: without('-', lines),
    })),
  };
}

/**
 * Returns the new text of each changed file. Each hunk must match exactly and in one place, at any offset. Otherwise
 * throws an Error that begins with `name`.
 */
export function applyDiff(
  name: string,
  diff: UnifiedDiff,
  read: (path: string) => string | undefined,
): Map<string, string> {
  const changed = new Map<string, string>();
  for (const { path, hunks } of diff.files) {
    const text = changed.get(path) ?? read(path);
    if (text === undefined) throw new Error(`${name}: there is no ${path}`);
    const lines = text.split('\n');
    // A hunk must not match lines that an earlier hunk inserted.
    let from = 0;
    for (const hunk of hunks) {
      const places = placesOf(hunk.before, lines);
      const place = places[0];
      const where = `${name}: the hunk of ${path} line ${hunk.line}`;
      if (place === undefined) throw new Error(`${where} no longer applies`);
      if (places.length > 1) {
        throw new Error(`${where} fits at lines ${places.map((line) => line + 1).join(', ')}; give it more context`);
      }
      if (place < from) throw new Error(`${where} lies above the hunk before it`);
      lines.splice(place, hunk.before.length, ...hunk.after);
      from = place + hunk.after.length;
    }
    changed.set(path, lines.join('\n'));
  }
  return changed;
}

function placesOf(wanted: readonly string[], lines: readonly string[]): number[] {
  const places: number[] = [];
  for (let start = 0; start + wanted.length <= lines.length; start++) {
    if (wanted.every((line, i) => lines[start + i] === line)) places.push(start);
  }
  return places;
}
