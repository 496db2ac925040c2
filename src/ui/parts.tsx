import { cloneElement, type ComponentChildren, type VNode } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { RejectedError, signIn } from './api.ts';

/** The window event dispatched when the token changes. */
export const signedIn = 'rollcall-signed-in';

/** Shows an error with advice. */
export function ErrorNote({ error }: { readonly error: Error }) {
  if (error instanceof RejectedError && [401, 403].includes(error.status)) return <SignIn problem={error.message} />;
  const isSilent = !(error instanceof RejectedError);
  return (
    <div class="note bad" role="alert">
      <strong>{isSilent ? 'This member does not answer.' : error.message}</strong>
      {isSilent && (
        <p>
          What you see may be out of date. The page tries again by itself. Start the member, or open the page of another
          one.
        </p>
      )}
    </div>
  );
}

export function SignIn({ problem }: { readonly problem?: string }) {
  const field = useRef<HTMLInputElement>(null);
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    signIn(field.current?.value ?? '');
    window.dispatchEvent(new Event(signedIn));
  };
  return (
    <form class="note sign-in" onSubmit={onSubmit}>
      <h2>Sign in</h2>
      {problem !== undefined && <p role="alert">{problem}</p>}
      <label>
        Token
        <input ref={field} type="password" autocomplete="off" spellcheck={false} required />
      </label>
      <button type="submit">Sign in</button>
      <p class="quiet">
        The token stays in this page until you close it. An administrator makes one: <code>rollcall token create</code>
      </p>
    </form>
  );
}

export function Command({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = (): void => {
    navigator.clipboard?.writeText(text).then(
      () => setCopied(true),
      () => undefined,
    );
  };
  useEffect(() => {
    const timer = setTimeout(() => setCopied(false), 1_500);
    return () => clearTimeout(timer);
  }, [isCopied]);
  return (
    <div class="command">
      <code>{text}</code>
      {window.isSecureContext && (
        <button type="button" class="plain" onClick={copy} aria-label={`Copy: ${text}`}>
          {isCopied ? 'Copied' : 'Copy'}
        </button>
      )}
    </div>
  );
}

interface TerminalProps {
  readonly commands: readonly string[];
  readonly children?: ComponentChildren;
}

/** A view's sidebar: the equivalent CLI commands, then the children. */
export function Terminal({ children, commands }: TerminalProps) {
  return (
    <aside>
      <h2>In a terminal</h2>
      {commands.map((text) => (
        <Command key={text} text={text} />
      ))}
      {children}
    </aside>
  );
}

interface RowsProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  readonly draw: (row: Row) => ComponentChildren;
}

/** Longer lists are virtualised: they scroll in their own box, and only visible rows are rendered. */
const wholeMax = 60;
const spare = 8;

/** A list of rows of equal height. Arrow keys move between them. */
export function Rows<Row>({ draw, keyOf, label, rows }: RowsProps<Row>) {
  const box = useRef<HTMLUListElement>(null);
  const [top, setTop] = useState(0);
  const isWhole = rows.length <= wholeMax;
  const rowPx = 3.5 * Number.parseFloat(getComputedStyle(document.documentElement).fontSize);
  const first = isWhole ? 0 : Math.max(0, Math.min(Math.floor(top / rowPx), rows.length - 1) - spare);
  const count = isWhole ? rows.length : Math.ceil(window.innerHeight / rowPx) + 2 * spare;
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? -1 : undefined;
    const item = (event.target as HTMLElement).closest('li');
    const next = step === 1 ? item?.nextElementSibling : item?.previousElementSibling;
    if (step === undefined || !(next instanceof HTMLElement)) return;
    event.preventDefault();
    next.querySelector('a')?.focus();
  };
  const drawn = rows.slice(first, first + count);
  return (
    <ul
      ref={box}
      class={isWhole ? 'rows' : 'rows long'}
      aria-label={label}
      onKeyDown={onKeyDown}
      onScroll={() => setTop(box.current?.scrollTop ?? 0)}
    >
      {first > 0 && <li aria-hidden="true" style={{ height: `${first * rowPx}px` }} />}
      {drawn.map((row, i) => (
        <li key={keyOf(row)} class="row" aria-setsize={rows.length} aria-posinset={first + i + 1}>
          {draw(row)}
        </li>
      ))}
      {first + count < rows.length && (
        <li aria-hidden="true" style={{ height: `${(rows.length - first - count) * rowPx}px` }} />
      )}
    </ul>
  );
}

/** A list filter; the "/" key focuses it. */
export function Filter({ label, onText }: { readonly label: string; readonly onText: (text: string) => void }) {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.key !== '/' || (event.target as HTMLElement).matches('input, select, textarea')) return;
      event.preventDefault();
      field.current?.focus();
    };
    window.addEventListener('keydown', onKey);
    return () => window.removeEventListener('keydown', onKey);
  }, []);
  return (
    <input
      ref={field}
      type="search"
      class="filter"
      aria-label={label}
      aria-keyshortcuts="/"
      placeholder={`${label}  ( / )`}
      onInput={(event) => onText(event.currentTarget.value.trim())}
    />
  );
}

/** A form field with its validation error. */
export function Field({ children, fault, label }: FieldProps) {
  const id = useId();
  return (
    <div class="field">
      <label>
        {label}
        {fault === undefined
          ? children
          : cloneElement(children, { 'aria-invalid': true, 'aria-describedby': id } as object)}
      </label>
      {fault !== undefined && (
        <p id={id} class="fault" role="alert">
          {fault}
        </p>
      )}
    </div>
  );
}

interface FieldProps {
  readonly label: string;
  /** Undefined: none. */
  readonly fault: string | undefined;
  readonly children: VNode;
}

interface FoldProps {
  readonly summary: string;
  readonly children: (close: () => void) => ComponentChildren;
}

/** A form that is empty each time it is opened. */
export function Fold({ children, summary }: FoldProps) {
  const [isOpen, setOpen] = useState(false);
  const line = useRef<HTMLElement>(null);
  const close = (): void => {
    setOpen(false);
    // The focused element is about to be removed.
    line.current?.focus();
  };
  return (
    <details class="fold" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary ref={line}>{summary}</summary>
      {isOpen && children(close)}
    </details>
  );
}

const marks = ['✓', '!', '–', '✕'];
export const looks = ['good', 'fair', 'bad', 'bad'];

/** A decorative status icon; the adjacent text conveys the same status. */
export function StatusIcon({ level }: { readonly level: number }) {
  return (
    <span class={`mark ${looks[level]}`} aria-hidden="true">
      {marks[level]}
    </span>
  );
}

/** A heading that takes focus when its view opens, for screen readers and keyboard navigation. */
export function Title({ children }: { readonly children: ComponentChildren }) {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    heading.current?.focus({ preventScroll: true });
    window.scrollTo(0, 0);
  }, []);
  return (
    <h1 ref={heading} tabIndex={-1}>
      {children}
    </h1>
  );
}
