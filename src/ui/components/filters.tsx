import { Search as SearchIcon } from 'lucide-preact';
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { useParameter } from '../data/route.ts';

/** Edits the URL's parameter `q`. The "/" key focuses it. */
export function Search({ label }: { readonly label: string }) {
  const [text, setText] = useParameter('q');
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.key !== '/' || (event.target as HTMLElement).matches('input, select, textarea')) return;
      event.preventDefault();
      field.current?.focus();
    };
    window.addEventListener('keydown', onKey);
    return () => window.removeEventListener('keydown', onKey);
  }, []);
  return (
    <div class="search">
      <SearchIcon aria-hidden="true" />
      <input
        ref={field}
        type="search"
        aria-label={label}
        aria-keyshortcuts="/"
        placeholder={label}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      {text === '' && <kbd aria-hidden="true">/</kbd>}
    </div>
  );
}

/** The search text, ready to compare. */
export function useSearch(): string {
  return useParameter('q')[0].trim().toLowerCase();
}

interface ChoiceProps {
  /** In lower case, the label is also the name of the URL parameter. */
  readonly label: string;
  /** The text for no choice. */
  readonly all: string;
  readonly values: readonly string[];
}

/** A filter that is kept in the URL. */
export function Choice({ all, label, values }: ChoiceProps) {
  const [value, setValue] = useParameter(label.toLowerCase());
  return (
    <select aria-label={label} value={value} onChange={(event) => setValue(event.currentTarget.value)}>
      {[...new Set(['', ...values, value])].map((each) => (
        <option key={each} value={each}>
          {each || all}
        </option>
      ))}
    </select>
  );
}

/** Namespaces of settings and locks cannot be listed, so the user types one. */
export function NamespaceField({
  linkOf,
  namespace,
}: {
  readonly namespace: string;
  readonly linkOf: (namespace: string) => string;
}) {
  return (
    <label class="inline">
      Namespace
      <input
        size={12}
        defaultValue={namespace}
        onChange={(event) => (location.hash = linkOf(event.currentTarget.value.trim()))}
      />
    </label>
  );
}

const windowMinutes = [1, 5, 15];

/** The time window of the call statistics. */
export function useWindowMs(defaultMs: number = 15 * 60_000): number {
  const [text] = useParameter('minutes');
  const minutes = windowMinutes.find((each) => `${each}` === text);
  return minutes === undefined ? defaultMs : 60_000 * minutes;
}

export function WindowChoice({ defaultMs }: { readonly defaultMs?: number }): VNode {
  const [, setMinutes] = useParameter('minutes');
  const chosen = useWindowMs(defaultMs) / 60_000;
  return (
    <div class="segments" role="group" aria-label="Time range">
      {windowMinutes.map((each) => (
        <button key={each} type="button" aria-pressed={each === chosen} onClick={() => setMinutes(`${each}`)}>
          {each} min
        </button>
      ))}
    </div>
  );
}
