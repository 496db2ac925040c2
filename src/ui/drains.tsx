import { useRef, useState } from 'preact/hooks';
import { coveredText, drainText } from '../format/callable-text.ts';
import type { DrainSelector } from '../client/traffic/traffic-types.ts';
import { call } from './api.ts';
import { commandOf, drainOf, type ExplainJson, type Instance, selectorWords } from './model.ts';
import { Command, ErrorNote } from './parts.tsx';

interface Names {
  readonly namespace: string;
  readonly service: string;
}

interface DrainsProps {
  readonly names: Names;
  readonly drains: ExplainJson['drains'];
  readonly onDone: () => void;
}

/** Lists the active drains, each with an undo form. */
export function Drains({ drains, names, onDone }: DrainsProps) {
  const nowMs = Date.now();
  return (
    <>
      {drains.map((json) => {
        const drain = drainOf(json);
        const { selector = { all: true } } = drain;
        const covered = coveredText(names.service, selector);
        return (
          <section key={covered} class="note fair" aria-label={`Drain of ${covered}`}>
            <details>
              <summary>
                <strong>{covered}</strong> is {drainText(drain, nowMs)}. <span class="link">Undo…</span>
              </summary>
              <Change names={names} selector={selector} isUndo onDone={onDone} />
            </details>
          </section>
        );
      })}
    </>
  );
}

interface DrainFormProps {
  readonly names: Names;
  readonly instances: readonly Instance[];
  readonly onDone: () => void;
}

/** Drains a whole service, a version or a zone. */
export function DrainForm({ instances, names, onDone }: DrainFormProps) {
  const [chosen, setChosen] = useState(0);
  const distinct = (values: readonly string[]): string[] => [...new Set(values)].filter(Boolean).sort().slice(0, 50);
  const selectors: DrainSelector[] = [
    { all: true },
    ...distinct(instances.map(({ version }) => version)).map((version) => ({ version })),
    ...distinct(instances.map(({ zone }) => zone)).map((zone) => ({ zone })),
  ];
  const selector = selectors[chosen] ?? { all: true };
  return (
    <details>
      <summary>Take instances out…</summary>
      <p class="quiet">They stay registered but get no traffic until you undo the drain.</p>
      <label>
        Which
        <select value={chosen} onChange={(event) => setChosen(Number(event.currentTarget.value))}>
          {selectors.map((each, i) => (
            <option key={i} value={i}>
              {coveredText(names.service, each)}
            </option>
          ))}
        </select>
      </label>
      <Change key={chosen} names={names} selector={selector} onDone={onDone} />
    </details>
  );
}

interface ChangeProps {
  readonly names: Names;
  readonly selector: DrainSelector;
  readonly isUndo?: boolean;
  readonly onDone: () => void;
}

/** Drains or ends a drain, with a reason. */
export function Change({ isUndo = false, names, onDone, selector }: ChangeProps) {
  const field = useRef<HTMLInputElement>(null);
  const [reason, setReason] = useState('');
  const [error, setError] = useState<Error>();
  const [isBusy, setBusy] = useState(false);
  const { namespace, service } = names;
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    setBusy(true);
    call(isUndo ? 'traffic/undrain' : 'traffic/drain', { namespace, service, selector, reason })
      .then(
        () => {
          setError(undefined);
          setReason('');
          onDone();
        },
        (refused: unknown) => setError(refused as Error),
      )
      .finally(() => setBusy(false));
  };
  const words = [...selectorWords(selector), ...(isUndo ? ['--undo'] : []), ...(reason ? ['--reason', reason] : [])];
  return (
    <>
      <form class="change" onSubmit={onSubmit}>
        <label>
          Reason
          <input
            ref={field}
            value={reason}
            maxLength={256}
            placeholder={isUndo ? 'disk replaced' : 'new disk'}
            onInput={(event) => setReason(event.currentTarget.value)}
          />
        </label>
        <button type="submit" disabled={isBusy} class={isUndo ? '' : 'danger'}>
          {isUndo ? 'Undo the drain' : 'Drain'}
        </button>
        <Command text={commandOf(['drain', service, ...words], namespace)} />
      </form>
      {error !== undefined && <ErrorNote error={error} />}
    </>
  );
}
