import { cloneElement, type ComponentChildren, createContext, type VNode } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { NoResponseError } from '../data/http.ts';
import { refresh } from '../data/hooks.ts';
import { commandOf } from '../data/model.ts';
import { Command } from './command.tsx';

const Close = createContext((): void => undefined);

interface ActionProps {
  readonly label: string;
  readonly title: string;
  readonly isPrimary?: boolean;
  /** False hides the button, but not a dialog that is open. */
  readonly isOffered: boolean;
  /** Mounted each time the dialog opens. */
  readonly children: ComponentChildren;
}

/** A button that opens a dialog. */
export function Action({ children, isOffered, isPrimary, label, title }: ActionProps) {
  const [isOpen, setOpen] = useState(false);
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), [isOpen]);
  const close = (): void => {
    // Returns the focus to the button.
    dialog.current?.close();
    setOpen(false);
  };
  return (
    <>
      {isOffered && (
        <button type="button" class={isPrimary ? 'primary' : ''} onClick={() => setOpen(true)}>
          {label}…
        </button>
      )}
      {isOpen && (
        <dialog ref={dialog} aria-label={title} onClose={close}>
          <h2>{title}</h2>
          <Close.Provider value={close}>{children}</Close.Provider>
        </dialog>
      )}
    </>
  );
}

/** The value when the form opened. Live data must never change the target of a form. */
export function useFixed<Value>(value: Value): Value {
  return useRef(value).current;
}

interface ChangeFormProps {
  readonly submit: string;
  readonly isDangerous?: boolean;
  readonly isDisabled?: boolean;
  readonly needsReason?: boolean;
  /** A consequence that the user must accept. */
  readonly warning?: string | undefined;
  /** The arguments of the equivalent CLI command, without the reason. */
  readonly words: readonly string[] | undefined;
  readonly namespace?: string;
  readonly onBack?: () => void;
  /** Resolves with a report to show; without one, the dialog closes. */
  readonly onSubmit: (reason: string) => Promise<VNode | void>;
  readonly children?: ComponentChildren;
}

/** The form of every change: its fields and preview, a reason, and the equivalent command. */
export function ChangeForm(props: ChangeFormProps) {
  const { children, isDangerous, isDisabled, namespace, needsReason, onBack, submit, warning, words } = props;
  const close = useContext(Close);
  const [reason, setReason] = useState('');
  const [accepted, setAccepted] = useState<string>();
  const [{ error, isBusy, report }, setState] = useState<{ isBusy?: true; error?: Error; report?: VNode }>({});
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    setState({ isBusy: true });
    props
      .onSubmit(reason)
      .then(
        (result) => (result ? setState({ report: result }) : close()),
        (failure: Error) => setState({ error: failure }),
      )
      .finally(refresh);
  };
  if (report)
    return (
      <div class="stack">
        {report}
        <Buttons closeLabel="Close" />
      </div>
    );
  const isBlocked = isBusy || isDisabled || (warning !== undefined && accepted !== warning);
  return (
    <form class="stack" onSubmit={onSubmit}>
      {children}
      {warning !== undefined && (
        <label class="note bad inline">
          <input
            type="checkbox"
            checked={accepted === warning}
            onChange={(event) => setAccepted(event.currentTarget.checked ? warning : undefined)}
          />
          {warning}. Continue anyway.
        </label>
      )}
      <label>
        Reason
        <input
          value={reason}
          required={needsReason}
          maxLength={256}
          placeholder={needsReason ? 'Shown to everybody who sees this' : 'Optional'}
          onInput={(event) => setReason(event.currentTarget.value)}
        />
      </label>
      {words && <Command text={commandOf([...words, ...(reason ? ['--reason', reason] : [])], namespace)} />}
      {error && (
        <p class="note bad" role="alert">
          {error.message}
          {error instanceof NoResponseError && ' The change may have been made.'}
        </p>
      )}
      <Buttons>
        {onBack && (
          <button type="button" onClick={onBack}>
            Back
          </button>
        )}
        <button type="submit" class={isDangerous ? 'danger' : 'primary'} disabled={isBlocked}>
          {submit}
        </button>
      </Buttons>
    </form>
  );
}

/** The last row of a dialog. */
export function Buttons({
  children,
  closeLabel = 'Cancel',
}: {
  readonly closeLabel?: string;
  readonly children?: ComponentChildren;
}) {
  const row = useRef<HTMLDivElement>(null);
  // A new step of a dialog has removed the element with the focus.
  useLayoutEffect(
    () => row.current?.closest('dialog[open]')?.querySelector<HTMLElement>('input, textarea, button')?.focus(),
    [],
  );
  return (
    <div ref={row} class="toolbar end">
      <button type="button" onClick={useContext(Close)}>
        {closeLabel}
      </button>
      {children}
    </div>
  );
}

const durations = { '15m': '15 minutes', '1h': '1 hour', '8h': '8 hours', '24h': '1 day', '7d': '7 days' };

interface DurationProps {
  readonly value: string;
  /** Also offers '', for no end. */
  readonly mayBeEndless?: boolean;
  readonly onChange: (value: string) => void;
}

export function DurationField({ mayBeEndless, onChange, value }: DurationProps): VNode {
  return (
    <label>
      Duration
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {mayBeEndless && <option value="">Until it is ended</option>}
        {Object.entries(durations).map(([each, label]) => (
          <option key={each} value={each}>
            {label}
          </option>
        ))}
      </select>
    </label>
  );
}

interface FieldProps {
  readonly label: string;
  readonly fault: string | undefined;
  readonly children: VNode;
}

/** A form field with its validation error. */
export function Field({ children, fault, label }: FieldProps) {
  const id = useId();
  return (
    <div>
      <label>
        {label}
        {fault === undefined
          ? children
          : cloneElement(children, { 'aria-invalid': true, 'aria-describedby': id } as object)}
      </label>
      {fault !== undefined && (
        <p id={id} class="toned bad" role="alert">
          {fault}
        </p>
      )}
    </div>
  );
}
