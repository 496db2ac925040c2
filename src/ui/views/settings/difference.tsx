import { useMemo } from 'preact/hooks';
import { useModule } from '../../data/hooks.ts';
import { type ConfigJson, valueOf } from '../../data/model.ts';

interface DifferenceProps {
  /** Undefined: binary. */
  readonly before: string | undefined;
  readonly after: string | undefined;
  readonly isHidden: boolean;
}

/** The longest time that a diff may block the page. */
const searchMsMax = 300;

/** '' for no value, undefined for a binary one. */
export function textOf(entry: ConfigJson | undefined): string | undefined {
  return entry === undefined || entry.deleted ? '' : valueOf(entry);
}

export function Difference({ after, before, isHidden }: DifferenceProps) {
  const { trouble, value: library } = useModule(() => import('./line-diff.ts'));
  const lines = useMemo(() => library?.changedLines(before ?? '', after ?? '', searchMsMax), [library, before, after]);
  if (isHidden) return <p class="note">The value is secret.</p>;
  if (before === undefined || after === undefined) return <p class="note">The value is binary.</p>;
  if (!library) return <p class="note">{trouble ? 'The diff did not load. Reload the page.' : 'Comparing…'}</p>;
  if (!lines?.length) return <p class="note">{lines ? 'The value is unchanged.' : 'The diff is too large to show.'}</p>;
  return (
    <pre class="diff" tabIndex={0}>
      {lines.map((line, i) => (
        <span key={i} class={{ '+': 'good', '-': 'bad' }[line[0] ?? '']}>
          {line}
        </span>
      ))}
    </pre>
  );
}
