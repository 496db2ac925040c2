// One finding for each symptom of a service, and one for each instance that explains it.
import { percentileUs } from '../../domain/latency.ts';
import { thresholds as t } from '../../domain/problems/thresholds.ts';
import { type Figures, type Measure, measures, scaled, sumOf, without } from '../call-stats/figures.ts';
import { minus, rateOf, type Sample } from '../call-stats/outlier-test.ts';
import { mergedContext } from '../call-stats/recent-calls.ts';
import { type CalledService, isLocal, isNew, ofInstance } from './called-service.ts';
import { instanceEvidence, symptomTexts } from './call-texts.ts';
import { symptomKinds } from '../../domain/problems/symptom-kinds.ts';
import { type Finding, finding } from './finding.ts';
import { bestOutliers, type Dimension, type Outliers, type Search } from './outliers.ts';
import { judges, type Shown, slowMeasures, type Symptom } from '../call-stats/symptoms.ts';

export function callFindings(service: CalledService): Finding[] {
  const { tally } = service;
  // Most services have no bad calls, and the searches take time.
  return [
    ...(measures.failed.of(tally).bad > 0 ? findingsOf('failed', service) : []),
    ...(tally.clientErrors > 0 ? findingsOf('rejected', service) : []),
    ...findingsOf('slow', service),
  ];
}

function findingsOf(symptom: Symptom, service: CalledService): Finding[] {
  const { listed, tally, target, usual } = service;
  const kinds = symptomKinds[symptom];
  const open = listed.find(({ kind }) => kind === kinds.service);
  let shown = judges[symptom]({ now: tally, usual, listed: open?.severity });
  if (symptom === 'slow' && shown !== undefined) {
    const warming = sumOf(tally.versions.flatMap((each) => each.instances).filter(({ id }) => isNew(service, id)));
    shown = judges.slow({ now: without(tally, warming), usual, listed: open?.severity });
  }
  const blamed = new Set(listed.flatMap(({ instance, kind }) => (kind === kinds.instance ? instance : [])));
  const isBlamed = (dimension: Dimension, name: string): boolean =>
    dimension === 'instance'
      ? blamed.has(name)
      : open?.cause === dimension && (dimension === 'zone' || name === open[dimension]);
  const searches = searchesFor(symptom, service, shown).map((each) => ({ isBlamed, ...each }));
  let outliers = bestOutliers(service, searches);
  if (symptom === 'slow' && outliers !== undefined) outliers = amongSettled(service, searches);
  const ofPlaces = outliers?.dimension === 'instance' || outliers?.dimension === 'zone';
  const severity = shown === undefined || shown.severity === 'notice' ? 'warning' : shown.severity;
  const measure = outliers?.measure ?? shown?.measure;
  const hasStopped = isOver(symptom, service, measure);
  const ofInstances = (outliers && ofPlaces ? outliers.parts : [])
    .flatMap((part) => part.instances.filter(({ id }) => isLocal(id)))
    .flatMap((each) => {
      const evidence = outliers && instanceEvidence(symptom, each, outliers);
      return evidence ? ofInstance(kinds.instance, service, each.id, { evidence, hasStopped, severity }) : [];
    });
  if (shown === undefined && (outliers === undefined || ofPlaces))
    return [...quietFindings(symptom, service), ...ofInstances];
  const explanation = explanationOf(symptom, service, outliers);
  const isUnusual = shown === undefined ? symptom !== 'failed' : shown.usual !== undefined;
  const own = finding(kinds.service, {
    target,
    hasStopped,
    severity: outliers === undefined ? (shown?.severity ?? severity) : severity,
    isUnusual,
    badShare: measure === undefined ? 0 : rateOf(measure.of(tally)),
    ...explanation,
    ...symptomTexts(symptom, service, shown, outliers, explanation.filter),
  });
  return [own, ...ofInstances];
}

/** A quiet service has too few calls in one minute. Their shares are judged as if it had enough, but must last. */
function quietFindings(symptom: Symptom, service: CalledService): Finding[] {
  const { tally, target, usual } = service;
  const shown = judges[symptom]({ now: scaled(tally, t.peerCalls), usual, listed: undefined });
  if (shown?.severity !== 'critical') return [];
  const texts = symptomTexts(symptom, service, shown, undefined, undefined);
  const fields = { target, isUnusual: shown.usual !== undefined, firstSeconds: 60 * t.quietMinutes };
  return [finding(symptomKinds[symptom].service, { severity: 'critical', ...fields, ...texts })];
}

/** Without a symptom of the whole service, a zone's or a caller's other requests may simply be as usual. */
function searchesFor(symptom: Symptom, { tally }: CalledService, shown: Shown | undefined): Omit<Search, 'isBlamed'>[] {
  const isShown = shown !== undefined && shown.severity !== 'notice';
  const dimensions: Dimension[] = isShown ? ['version', 'instance', 'zone', 'caller'] : ['version', 'instance'];
  const common = { dimensions, needsSameCallers: !isShown && symptom !== 'failed', includes: () => true };
  if (symptom === 'failed') {
    const search = { ...common, excessMin: t.errorPercent / 100, measure: shown?.measure ?? measures.errors };
    return [
      { ...search, dimensions: isShown ? dimensions : [...dimensions, 'caller'] },
      ...(isShown
        ? []
        : [{ ...search, excessMin: t.unusualPercent / 100, measure: measures.abandoned, needsSameCallers: true }]),
    ];
  }
  if (symptom === 'rejected') {
    // With consistent hashing, one frequent key may well be unknown.
    const percent = mergedContext(tally.versions).byKey ? t.nearlyAllPercent : t.rejectedPercent;
    const denied = {
      ...common,
      measure: measures.denied,
      excessMin: Math.min(percent, isShown ? t.unusualPercent : percent) / 100,
    };
    return shown?.measure === measures.denied
      ? [denied]
      : [denied, { ...common, measure: measures.rejected, excessMin: percent / 100 }];
  }
  // One that fails or rejects more calls is quick for that, and would make the working instances look slow.
  const badIn = ({ calls, clientErrors, errors }: Figures): Sample => ({ bad: errors + clientErrors, calls });
  const isBroken = (own: Sample): boolean =>
    100 * (rateOf(own) - rateOf(minus(badIn(tally), own))) >= t.rejectedPercent;
  const broken = new Set(
    tally.versions.flatMap(({ instances }) => instances.flatMap((each) => (isBroken(badIn(each)) ? each.id : []))),
  );
  return slowMeasures(tally).map((measure) => ({
    ...common,
    measure,
    excessMin: t.slowPercent / 100,
    includes: (id) => !broken.has(id),
  }));
}

/** A new instance may be slow. Few services have an outlier, so only they need these lookups. */
function amongSettled(service: CalledService, searches: readonly Search[]): Outliers | undefined {
  return bestOutliers(
    service,
    searches.map((each) => ({ ...each, includes: (id) => each.includes(id) && !isNew(service, id) })),
  );
}

/** Bad calls count for a minute, but begin a finding only while more are reported. */
function isOver(symptom: Symptom, { tally }: CalledService, measure: Measure | undefined): boolean {
  const { errorAgeMs, recentSlowestUs, rejectionAgeMs } = mergedContext(tally.versions);
  if (symptom === 'slow') return recentSlowestUs < (measure?.limitUs ?? percentileUs(tally.latency, 0) ?? 0);
  return (symptom === 'failed' ? errorAgeMs : rejectionAgeMs) > t.reportedMs;
}

function explanationOf(symptom: Symptom, { tally }: CalledService, outliers: Outliers | undefined): Partial<Finding> {
  const { troubled = [], unmatchedFilter: filter = '' } = tally.versions.find(({ version }) => version === '') ?? {};
  if (symptom === 'failed' && filter !== '' && 2 * (tally.reasons?.noInstance ?? 0) > tally.errors)
    return { cause: 'filter', filter, caller: troubled.find(({ reasons }) => reasons?.noInstance)?.caller ?? '' };
  if (outliers === undefined) return {};
  const [{ name }] = outliers.parts;
  if (outliers.dimension === 'version') return { cause: 'version', version: name, suspectsVersion: name !== '' };
  return { cause: outliers.dimension, ...(outliers.dimension === 'caller' && { caller: name }) };
}
