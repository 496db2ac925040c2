// The words of the findings about calls. No decision reads them.
import { listText } from '../../base/text/quantities.ts';
import { errorReasons, rejectionReasons } from '../../domain/call-reasons.ts';
import { percentileUs } from '../../domain/latency.ts';
import { shortName } from '../../domain/service-target.ts';
import { reasonsText } from '../../format/reason-text.ts';
import { type Figures, type Measure, measures } from '../call-stats/figures.ts';
import { percentText, type Sample } from '../call-stats/outlier-test.ts';
import type { CalledService } from './called-service.ts';
import { type Finding } from './finding.ts';
import type { Outliers } from './outliers.ts';
import type { Shown, Symptom } from '../call-stats/symptoms.ts';

const elsewhere = {
  version: 'in the other versions',
  instance: 'at its peers',
  zone: 'in the other zones',
  caller: 'of the other calls',
} as const;

export function errorsText(figures: Figures): string {
  return countsText('failed', figures, measures.errors);
}

/** Undefined if the instance has no bad call. */
export function instanceEvidence(symptom: Symptom, figures: Figures, outliers: Outliers): string | undefined {
  const { dimension, measure, others } = outliers;
  if (measure.of(figures).bad === 0) return undefined;
  return `${countsText(symptom, figures, measure)}, and ${percentText(others)} ${elsewhere[dimension]}`;
}

export function symptomTexts(
  symptom: Symptom,
  { tally, target, usual }: CalledService,
  shown: Shown | undefined,
  outliers: Outliers | undefined,
  filter: string | undefined,
): Pick<Finding, 'evidence' | 'title'> {
  const name = shortName(target);
  const before = shown?.usual && shown.usual.calls > 0 ? `, and usually ${percentText(shown.usual)}` : '';
  const usualMedian = symptom === 'slow' && shown?.usual ? `, and usually ${medianText(usual)}` : '';
  const retried = symptom === 'failed' && tally.reasons?.retried ? `; callers retried ${tally.reasons.retried}` : '';
  const whole = shown && countsText(symptom, tally, shown.measure, before) + usualMedian + retried;
  const titleOf = (who: string, own: Sample, whose: string = 'its calls'): string => {
    if (symptom === 'slow') return `${who} ${who === name && shown?.usual ? 'has become' : 'is'} slow`;
    return `${who} ${symptom === 'failed' ? 'fails' : 'rejects'} ${percentText(own)} of ${whose}`;
  };
  const title = shown ? titleOf(name, shown.measure.of(tally)) : '';
  if (filter !== undefined)
    return { title: unmatchedTitle('a caller', target, filter), evidence: whole ?? errorsText(tally) };
  if (outliers === undefined) return { title, evidence: whole ?? '' };
  const { dimension, measure, others, own, parts } = outliers;
  const [{ figures, name: worst }] = parts;
  const compared = `and ${percentText(others)} ${elsewhere[dimension]}`;
  if (dimension === 'instance' || dimension === 'zone') {
    const where = `${dimension} ${listText(parts.map((each) => each.name))}`;
    return { title, evidence: `${whole}; ${percentText(own)} at ${where}, ${compared}` };
  }
  const version = worst === '' ? `${name} without a version` : `version ${worst} of ${name}`;
  return {
    title:
      dimension === 'version'
        ? titleOf(version, measure.of(figures))
        : titleOf(name, measure.of(figures), 'the calls of one caller'),
    evidence: `${countsText(symptom, figures, measure)}, ${compared}${retried}`,
  };
}

export function unmatchedTitle(caller: string, target: string, filter: string): string {
  return `${caller} finds no instance of ${shortName(target)} that matches ${filter}`;
}

function countsText(symptom: Symptom, figures: Figures, measure: Measure, comparison: string = ''): string {
  const { bad, calls } = measure.of(figures);
  if (symptom === 'slow') {
    const slow = `took over ${durationText(measure.limitUs ?? 0)} in the last minute${comparison}`;
    return `${bad} of ${calls} calls ${slow}; the median is ${medianText(figures)}`;
  }
  const isDenied = measure === measures.denied;
  const abandoned = measure === measures.errors ? [] : (['abandoned'] as const);
  const names = symptom === 'failed' ? [...errorReasons, ...abandoned] : rejectionReasons.slice(0, isDenied ? 2 : 3);
  const reasons = reasonsText(figures.reasons, names);
  const rejected = isDenied ? 'were denied or throttled' : 'got a client error, such as 401, 404 or UNIMPLEMENTED,';
  return `${bad} of ${calls} calls ${symptom === 'failed' ? 'failed' : rejected} in the last minute${reasons && ` (${reasons})`}${comparison}`;
}

function medianText({ latency }: Figures): string {
  return durationText(percentileUs(latency, 50) ?? 0);
}

function durationText(us: number): string {
  const ms = Number((us / 1_000).toPrecision(2));
  return ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`;
}
