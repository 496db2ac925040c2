// The changed lines between two texts, by the algorithm of Myers. The package `diff` would be a twentieth of the page.

/** One line removed or added, and the equal lines behind it. */
interface Step {
  readonly sign: '-' | '+';
  /** So many lines of the old text and of the new one are done. */
  x: number;
  y: number;
  readonly before: Step | undefined;
}

/** Equal lines that are shown on each side of a change. */
const context = 3;

/**
 * Each line begins with '-', '+' or a space; '…' stands for equal lines between changes.
 * Undefined: the search takes longer than `msMax`.
 */
export function changedLines(before: string, after: string, msMax: number): string[] | undefined {
  const [old = [], present = []] = [before, after].map((text) => text.match(/[^\n]*\n|[^\n]+/g) ?? []);
  const lines: string[] = [];
  let step = search(old, present, Date.now() + msMax);
  if (step === undefined) return undefined;
  for (let isLast = true; step !== undefined; step = step.before, isLast = false) {
    const { before: earlier, sign, x }: Step = step;
    const equal = old.slice(earlier ? earlier.x + Number(sign === '-') : 0, x).map((line) => ` ${line}`);
    const head = earlier ? context : 0;
    const tail = isLast ? 0 : context;
    equal.splice(head, equal.length - head - tail, ...(head && tail && equal.length > head + tail ? ['…'] : []));
    lines.push(...equal.reverse());
    if (earlier) lines.push(sign + (sign === '-' ? old[earlier.x] : present[earlier.y]));
  }
  return lines.reverse().map((line) => line.replace(/\n$/, ''));
}

/** The last step of a shortest way from one text to the other. */
function search(old: readonly string[], present: readonly string[], endMs: number): Step | undefined {
  // After each round: the ways with so many changes that got furthest, by how many of them are removals.
  let ways: Step[] = [{ sign: '+', x: 0, y: 0, before: undefined }];
  while (Date.now() <= endMs) {
    for (const way of ways) {
      while (way.x < old.length && old[way.x] === present[way.y]) {
        way.x += 1;
        way.y += 1;
      }
      if (way.x === old.length && way.y === present.length) return way;
    }
    ways = [...ways, undefined].map((adding, i, all): Step => {
      const removing = all[i - 1] as Step;
      return adding && (i === 0 || removing.x < adding.x)
        ? { sign: '+', x: adding.x, y: adding.y + 1, before: adding }
        : { sign: '-', x: removing.x + 1, y: removing.y, before: removing };
    });
  }
  return undefined;
}
