import type { Guard, RolloutProgress } from '../../../client/traffic/policy-types.ts';
import { percentOf } from '../../../domain/routing/guarded-route.ts';
import { evidenceText, guardText } from '../../../format/rollout-text.ts';
import { Badge } from '../../components/status.tsx';
import type { Tone } from '../../data/calls.ts';
import type { RoutePolicy } from '../../data/queries.ts';
import { useProgress } from '../../data/rollout.ts';

const badges: Readonly<Record<Guard['state'] | RolloutProgress['verdict'], readonly [Tone, string]>> = {
  watching: ['planned', 'Guarded'],
  'rolled-back': ['bad', 'Rolled back'],
  promoted: ['good', 'Promoted'],
  undecided: ['neutral', 'Undecided'],
  passed: ['good', 'Step passed'],
  suspect: ['fair', 'Suspect'],
  rejecting: ['fair', 'Rejects calls'],
  failing: ['bad', 'Failing'],
};

export function GuardBadge({ state }: { readonly state: keyof typeof badges }) {
  const [tone, label] = badges[state];
  return <Badge tone={tone}>{label}</Badge>;
}

/** The step, verdict and evidence of a guarded route. */
export function Rollout({ guard, policy }: { readonly guard: Guard; readonly policy: RoutePolicy }) {
  const isWatching = guard.state === 'watching';
  const progress = useProgress(policy, isWatching ? policy.revision : undefined);
  const percent = percentOf(policy.route.shares, guard.version);
  return (
    <section class="padded rollout" aria-label="Rollout">
      <p class="badges">
        <GuardBadge state={progress?.verdict ?? guard.state} />
        <strong>{guardText(policy, guard)}</strong>
        {progress && <span>{progress.detail}</span>}
      </p>
      {isWatching && guard.steps.length > 0 && (
        <ol class="badges" aria-label="Steps">
          {guard.steps.map((step) => (
            <li key={step} aria-current={step === percent ? 'step' : undefined}>
              <Badge tone={step < percent ? 'good' : step === percent ? 'notice' : 'neutral'}>{step}%</Badge>
            </li>
          ))}
        </ol>
      )}
      {progress && (
        <small>
          Evidence: {evidenceText(progress)}.
          {progress.reporters.length > 0 && ` Reported by ${progress.reporters.join(', ')}.`}
        </small>
      )}
    </section>
  );
}
