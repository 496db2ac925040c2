import { useCall } from './hooks.ts';
import { type ChangeJson, changeText } from './model.ts';

interface HistoryProps {
  readonly names: { readonly namespace: string; readonly service: string; readonly id?: string };
  /** Changes with each change of the service. */
  readonly revision: unknown;
}

const shownMax = 30;

/** Lists recent changes and their authors. */
export function History({ names, revision }: HistoryProps) {
  const request = { ...names, pageSize: shownMax };
  const { trouble, value } = useCall<{ changes: readonly ChangeJson[] }>('registry/list-changes', request, revision);
  // All changes of a revision come together.
  const changes = (value?.changes ?? []).slice(0, shownMax);
  return (
    <section aria-label="History">
      <h2>History</h2>
      {trouble !== undefined && value === undefined && <p class="quiet">The history is unavailable.</p>}
      {value !== undefined && changes.length === 0 && <p class="quiet">No changes are recorded.</p>}
      <ol class="history">
        {changes.map((change) => (
          <li key={`${change.revision} ${change.key.id}`}>
            <Time ms={Number(change.timeMs ?? 0)} />
            <span>
              {names.id === undefined && <b>{change.key.id} </b>}
              {changeText(change)}
              {(change.identity ?? '') !== '' && <small> by {change.identity}</small>}
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}

export function Time({ ms }: { readonly ms: number }) {
  if (ms === 0) return <span />;
  const date = new Date(ms);
  const isToday = date.toDateString() === new Date().toDateString();
  const text = isToday ? date.toLocaleTimeString() : date.toLocaleDateString();
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {text}
    </time>
  );
}
