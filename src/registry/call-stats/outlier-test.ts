// The one test of whether some calls are worse than others. docs/architecture/problems.md explains it.

export interface Sample {
  readonly bad: number;
  readonly calls: number;
}

/** Two opinions on the share of bad calls, given that of the others. */
export interface Rates {
  readonly others: number;
  readonly tolerated: number;
  readonly worse: number;
}

export interface Sensitivity {
  /** The others count as having at least this rate. */
  readonly rateMin: number;
  /** Nobody would act on a smaller difference of the rates. */
  readonly excessMin: number;
  /** It was worse before, and needs less evidence to stay so. */
  readonly isKnown: boolean;
}

export const outlierLimits = {
  toleratedFactor: 1.5,
  /** Of the odds. */
  factor: 3,
  /** Or so many if all are bad, since callers soon avoid such an instance. */
  badMin: 5,
  allBadMin: 3,
  /** 400 times likelier than chance. */
  evidenceMin: 6,
} as const;

export const noSample: Sample = { bad: 0, calls: 0 };

export function rateOf({ bad, calls }: Sample): number {
  return calls > 0 ? Math.min(1, bad / calls) : 0;
}

export function percentText(sample: Sample): string {
  return `${Math.round(1_000 * rateOf(sample)) / 10}%`;
}

export function addSamples(a: Sample, b: Sample): Sample {
  return { bad: a.bad + b.bad, calls: a.calls + b.calls };
}

export function minus(all: Sample, part: Sample): Sample {
  return { bad: Math.max(0, all.bad - part.bad), calls: Math.max(0, all.calls - part.calls) };
}

/** So many times the bad calls; near 1, that many times fewer good ones. */
export function timesWorse(rate: number, factor: number): number {
  return Math.min(rate * factor, 1 - (1 - rate) / factor);
}

/** Whether `own` is far worse than `others`, beyond chance. */
export function isWorse(own: Sample, others: Sample, sensitivity: Sensitivity): boolean {
  if (!looksWorse(own, others, sensitivity)) return false;
  return sensitivity.isKnown || surpriseOf(own, others, sensitivity.rateMin) >= outlierLimits.evidenceMin;
}

/** Like `isWorse`, but it may be chance. */
export function looksWorse(own: Sample, others: Sample, { excessMin, isKnown }: Sensitivity): boolean {
  const { allBadMin, badMin, factor } = outlierLimits;
  const [rate, usual] = [rateOf(own), rateOf(others)];
  const leniency = isKnown ? 0.5 : 1;
  if (others.calls <= 0 || (!isKnown && own.bad < (rate === 1 ? allBadMin : badMin))) return false;
  return rate - usual >= leniency * excessMin && oddsOf(rate) >= leniency * factor * oddsOf(usual);
}

/** The evidence that `own` is as bad as it looks. */
export function surpriseOf(own: Sample, others: Sample, rateMin: number): number {
  const usual = Math.max(rateOf(others), rateMin);
  const tolerated = timesWorse(usual, outlierLimits.toleratedFactor);
  return evidenceOf(own, others, { others: usual, tolerated, worse: Math.max(tolerated, rateOf(own)) }, rateMin);
}

/**
 * The logarithm of how much likelier the calls are if `own` is `worse` than if it is `tolerated`. Only the ratio of the
 * odds counts, so trouble that both sides share cancels out.
 */
export function evidenceOf(own: Sample, others: Sample, rates: Rates, rateMin: number): number {
  if (own.calls <= 0 || others.calls <= 0) return 0;
  const [n, m] = [own.calls, others.calls];
  const [a, b] = [rateOf(own) * n, Math.max(rateOf(others), rateMin) * m];
  const likelihoodAt = (rate: number): number => {
    const ratio = oddsOf(rate) / oddsOf(rates.others);
    // The bad calls that `own` would have of their sum solve a quadratic equation.
    const half = (ratio * (n + a + b) + m - a - b) / 2;
    const root = Math.sqrt(Math.max(0, half ** 2 - (ratio - 1) * ratio * n * (a + b)));
    const expected = (ratio * n * (a + b)) / (half + root);
    return binomial(a, n, expected / n) + binomial(b, m, (a + b - expected) / m);
  };
  return likelihoodAt(rates.worse) - likelihoodAt(rates.tolerated);
}

function binomial(bad: number, calls: number, rate: number): number {
  return bad * Math.log(inner(rate)) + (calls - bad) * Math.log(1 - inner(rate));
}

function oddsOf(rate: number): number {
  return inner(rate) / (1 - inner(rate));
}

/** Keeps logarithms and odds finite. */
function inner(rate: number): number {
  return Math.min(Math.max(rate, 1e-9), 1 - 1e-6);
}
