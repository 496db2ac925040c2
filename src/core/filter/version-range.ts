import { assert, unreachable } from '../../base/assert.ts';
import { compareVersions, isBuild, parsePrerelease, type Version } from './version.ts';

type Comparison = '=' | '>' | '>=' | '<' | '<=';
type Operator = Comparison | '^' | '~';

interface Comparator {
  readonly comparison: Comparison;
  readonly version: Version;
}

/** A version must satisfy all comparators of one alternative. An empty alternative matches every release. */
export interface VersionRange {
  readonly alternatives: readonly (readonly Comparator[])[];
  /** Normalized form: equal for ranges that expand to the same comparators. */
  readonly canonical: string;
}

export type RangeOutcome =
  | { readonly kind: 'range'; readonly range: VersionRange }
  /** An error message, to be appended to the field name. */
  | { readonly kind: 'problem'; readonly problem: string };

/** One term of an alternative: an optional operator and a partial version. */
const term = /^(>=|<=|>|<|=|\^|~)? *([^ ]+)(?: +|$)/;
const hyphen = / +- +/;

/** A version in a range. Its trailing numbers may be wildcards. */
interface PartialVersion {
  /** Undefined is a wildcard, and so are all numbers after it. */
  readonly major: number | undefined;
  readonly minor: number | undefined;
  readonly patch: number | undefined;
  /** Only with all three numbers. */
  readonly prerelease: readonly string[];
}

/**
 * Parses an npm-style range: `>=1.4.0 <2.0.0`, `1.2 - 1.4`, `^1.2`, `~1.2.3`, `1.x`, `*`, with `||` between
 * alternatives and an optional `v` prefix. A prerelease matches only if a comparator of the alternative names a
 * prerelease with the same major, minor and patch.
 */
export function parseVersionRange(text: string): RangeOutcome {
  const alternatives: Comparator[][] = [];
  for (const [i, alternative] of text.split('||').entries()) {
    const comparators = parseAlternative(trimmed(alternative));
    if (typeof comparators === 'string') {
      const where = text.includes('||') ? `, in alternative ${i + 1}` : '';
      return { kind: 'problem', problem: `${comparators}${where}` };
    }
    alternatives.push(comparators);
  }
  return { kind: 'range', range: { alternatives, canonical: canonicalOf(alternatives) } };
}

export function isInRange(version: Version, range: VersionRange): boolean {
  return range.alternatives.some((comparators) => {
    if (!comparators.every((comparator) => holds(comparator, version))) return false;
    return version.prerelease.length === 0 || comparators.some((comparator) => namesPrerelease(comparator, version));
  });
}

function holds(comparator: Comparator, version: Version): boolean {
  const order = compareVersions(version, comparator.version);
  switch (comparator.comparison) {
    case '=':
      return order === 0;
    case '>':
      return order > 0;
    case '>=':
      return order >= 0;
    case '<':
      return order < 0;
    case '<=':
      return order <= 0;
    default:
      return unreachable(comparator.comparison);
  }
}

function namesPrerelease({ version: named }: Comparator, version: Version): boolean {
  return (
    named.prerelease.length > 0 &&
    named.major === version.major &&
    named.minor === version.minor &&
    named.patch === version.patch
  );
}

/** Returns the comparators or an error message. */
function parseAlternative(text: string): Comparator[] | string {
  if (text === '') return 'is missing a version; write * for any';
  if (hyphen.test(text)) return parseHyphen(text);
  const comparators: Comparator[] = [];
  for (let rest = text; rest !== '';) {
    const found = term.exec(rest);
    assert(found !== null, 'a term starts at every non-space character');
    const partial = parsePartial(found[2] ?? '');
    if (typeof partial === 'string') return partial;
    comparators.push(...comparatorsOf((found[1] ?? '=') as Operator, partial));
    rest = rest.slice(found[0].length);
  }
  return comparators;
}

function parseHyphen(text: string): Comparator[] | string {
  const ends = text.split(hyphen);
  if (ends.length !== 2) return `has ${JSON.stringify(text)}, but a range allows only one hyphen`;
  const [from, to] = [parsePartial(ends[0] ?? ''), parsePartial(ends[1] ?? '')];
  if (typeof from === 'string') return from;
  if (typeof to === 'string') return to;
  return [...comparatorsOf('>=', from), ...comparatorsOf('<=', to)];
}

/** Expands a term. Wildcards become 0 in a lower bound, and round up in an upper bound. */
function comparatorsOf(operator: Operator, partial: PartialVersion): Comparator[] {
  const { major, minor, patch, prerelease } = partial;
  if (major === undefined) return operator === '<' || operator === '>' ? [nothing] : [];
  const lowest = { major, minor: minor ?? 0, patch: patch ?? 0, prerelease };
  const whole = minor !== undefined && patch !== undefined;
  switch (operator) {
    case '^':
      return [{ comparison: '>=', version: lowest }, below(nextOfCaret(partial, major))];
    case '~':
      return [{ comparison: '>=', version: lowest }, below(nextOpen({ ...partial, patch: undefined }, major))];
    case '>':
      if (whole) return [{ comparison: '>', version: lowest }];
      return [{ comparison: '>=', version: { ...nextOpen(partial, major), prerelease: [] } }];
    case '>=':
      return [{ comparison: '>=', version: lowest }];
    case '<':
      return whole ? [{ comparison: '<', version: lowest }] : [below(lowest)];
    case '<=':
      return whole ? [{ comparison: '<=', version: lowest }] : [below(nextOpen(partial, major))];
    case '=':
      if (whole) return [{ comparison: '=', version: lowest }];
      return [{ comparison: '>=', version: lowest }, below(nextOpen(partial, major))];
    default:
      return unreachable(operator);
  }
}

interface Numbers {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
}

/** The lowest version above everything that the wildcards match. */
function nextOpen(partial: PartialVersion, major: number): Numbers {
  const { minor } = partial;
  return minor === undefined ? { major: major + 1, minor: 0, patch: 0 } : { major, minor: minor + 1, patch: 0 };
}

/** The first version that `^` treats as incompatible: the leftmost non-zero number is incremented. */
function nextOfCaret({ minor, patch }: PartialVersion, major: number): Numbers {
  if (major > 0 || minor === undefined) return { major: major + 1, minor: 0, patch: 0 };
  if (minor > 0 || patch === undefined) return { major, minor: minor + 1, patch: 0 };
  return { major, minor, patch: patch + 1 };
}

/** Below the version and all its prereleases, of which `0` is the oldest. */
function below({ major, minor, patch }: Numbers): Comparator {
  return { comparison: '<', version: { major, minor, patch, prerelease: ['0'] } };
}

const nothing: Comparator = below({ major: 0, minor: 0, patch: 0 });

function trimmed(text: string): string {
  return text.replace(/^ +| +$/g, '');
}

function canonicalOf(alternatives: readonly (readonly Comparator[])[]): string {
  const written = alternatives.map((comparators) =>
    comparators.length === 0 ? '*' : [...new Set(comparators.map(comparatorText))].sort().join(' '),
  );
  return [...new Set(written)].sort().join(' || ');
}

function comparatorText({ comparison, version }: Comparator): string {
  const { major, minor, patch, prerelease } = version;
  const suffix = prerelease.length === 0 ? '' : `-${prerelease.join('.')}`;
  return `${comparison}${major}.${minor}.${patch}${suffix}`;
}

/** Parses `1`, `v1.2`, `1.x`, `1.2.*` or `1.2.3-rc.1+build`. Returns the version or an error message. */
function parsePartial(text: string): PartialVersion | string {
  const wrong = (problem: string): string => `has ${JSON.stringify(text)}, ${problem}`;
  const plain = text.replace(/^v/, '');
  const plus = plain.indexOf('+');
  if (plus !== -1 && !isBuild(plain.slice(plus + 1))) return wrong('whose build metadata is invalid');
  const unbuilt = plus === -1 ? plain : plain.slice(0, plus);
  const hyphen = unbuilt.indexOf('-');
  const parts = (hyphen === -1 ? unbuilt : unbuilt.slice(0, hyphen)).split('.');
  if (parts.length > 3) return wrong('a version has three numbers');
  const numbers: (number | undefined)[] = [];
  for (const part of parts) {
    const number = parseNumber(part);
    if (typeof number === 'string') return wrong(number);
    if (number !== undefined && numbers.includes(undefined)) return wrong('a number cannot follow an x');
    numbers.push(number);
  }
  const [major, minor, patch] = numbers;
  if (hyphen === -1 && plus === -1) return { major, minor, patch, prerelease: [] };
  if (patch === undefined) return wrong('but a prerelease or build metadata requires major.minor.patch');
  if (hyphen === -1) return { major, minor, patch, prerelease: [] };
  const prerelease = parsePrerelease(unbuilt.slice(hyphen + 1));
  return prerelease === undefined ? wrong('whose prerelease is invalid') : { major, minor, patch, prerelease };
}

/** Returns the number, undefined for a wildcard, or an error message. */
function parseNumber(part: string): number | undefined | string {
  if (part === 'x' || part === 'X' || part === '*') return undefined;
  if (!/^[0-9]+$/.test(part)) return `where ${JSON.stringify(part)} is not a number, x or *`;
  if (part.length > 1 && part.startsWith('0')) return `where ${part} has a leading zero`;
  const number = Number(part);
  return Number.isSafeInteger(number) ? number : `where ${part} is above 2^53-1`;
}
