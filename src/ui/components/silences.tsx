import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { durationOf } from '../../base/text/duration.ts';
import { scopesOf, silenceKeyOf, type SilenceScope } from '../../domain/problems/silences.ts';
import { namesOf } from '../../domain/service-target.ts';
import type { Problem } from '../data/problems.ts';
import { deleteSilence, putSilence, silenceScopesOf, whereText } from '../data/silences.ts';
import { Action, ChangeForm, DurationField, useFixed } from './action.tsx';

interface Props {
  readonly problem: Problem;
}

/** Offered to everybody, since the permission depends on the scope. The form explains a denial. */
export function SilenceActions({ problem }: Props): VNode {
  return (
    <>
      <Action label="Silence" title="Silence a problem" isOffered={!problem.silence}>
        <SilenceForm problem={problem} />
      </Action>
      <Action label="End silence" title="End a silence" isOffered={!!problem.silence}>
        <UnsilenceForm problem={problem} />
      </Action>
    </>
  );
}

function SilenceForm(props: Props): VNode | undefined {
  const { problem } = useFixed(props);
  const [index, setIndex] = useState(0);
  const [isEveryKind, setEveryKind] = useState(false);
  const [duration, setDuration] = useState('1h');
  const scopes = silenceScopesOf(problem);
  const chosen = scopes[index];
  if (chosen === undefined) return undefined;
  const hasSubject = chosen.subject !== 'all';
  const scope = isEveryKind && hasSubject ? { ...chosen, kind: '' } : chosen;
  return (
    <ChangeForm
      submit="Silence"
      needsReason
      {...commandParts(scope, ['--silence', duration])}
      onSubmit={(reason) => putSilence(scope, durationOf(duration) ?? 0, reason)}
    >
      <p>
        <strong>{problem.title}</strong>
      </p>
      <p class="quiet">A silenced problem stays listed, but causes no message and no alert.</p>
      <label>
        Scope
        <select value={index} onChange={(event) => setIndex(Number(event.currentTarget.value))}>
          {scopes.map((each, i) => (
            <option key={each.subject} value={i}>
              Problems {whereText(each)}
            </option>
          ))}
        </select>
      </label>
      <label>
        Kind
        <select value={scope.kind} onChange={(event) => setEveryKind(event.currentTarget.value === '')}>
          <option value={problem.kind}>Only {problem.kind}</option>
          {hasSubject && <option value="">All kinds</option>}
        </select>
      </label>
      <DurationField value={duration} onChange={setDuration} />
    </ChangeForm>
  );
}

function UnsilenceForm(props: Props): VNode | undefined {
  const { affected, kind, silence, subject } = useFixed(props).problem;
  // Of several services with their own silences, the members name that of the first.
  const scope = scopesOf(kind, { ...subject, service: affected[0]?.service ?? '' }).find(
    (each) => silenceKeyOf(each) === silence?.key,
  );
  return (
    scope && (
      <ChangeForm
        submit="End the silence"
        {...commandParts(scope, ['--unsilence'])}
        onSubmit={(reason) => deleteSilence(scope, reason)}
      >
        <p>
          Problems {whereText(scope)} ({scope.kind || 'all kinds'}) cause messages and alerts again, unless another
          silence covers them.
        </p>
      </ChangeForm>
    )
  );
}

function commandParts(
  { kind, name, subject }: SilenceScope,
  flags: readonly string[],
): { readonly words: string[]; readonly namespace: string } {
  const { namespace, service } = namesOf(subject === 'service' ? name : 'default');
  const where = subject === 'all' ? [] : subject === 'service' ? [service] : [`--${subject}`, name];
  return { words: ['problems', ...where, ...(kind ? ['--kind', kind] : []), ...flags], namespace };
}
