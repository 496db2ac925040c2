import { useState } from 'preact/hooks';
import { call, RejectedError } from './api.ts';
import { checkValue } from './check-value.ts';
import { base64Of, commandOf, type ConfigJson, valueOf } from './model.ts';
import { Command, Field, ErrorNote } from './parts.tsx';

interface KeyFormProps {
  readonly namespace: string;
  /** The key's name, or the prefix for a new key. */
  readonly name: string;
  /** Undefined: there is no such key. */
  readonly present: ConfigJson | undefined;
  /** Do not prefill the current value. */
  readonly isHidden?: boolean;
  readonly onDone: (key: string) => void;
}

/** Creates a key, or gives it a new value, unless somebody else has done so since the form was opened. */
export function KeyForm({ isHidden = false, name, namespace, onDone, present }: KeyFormProps) {
  const [seen] = useState(present);
  const [key, setKey] = useState(name);
  const [value, setValue] = useState(seen === undefined || isHidden ? '' : (valueOf(seen) ?? ''));
  const [secret, setSecret] = useState(seen?.secret ?? false);
  const [reason, setReason] = useState('');
  const [error, setError] = useState<Error>();
  const [isBusy, setBusy] = useState(false);
  // A write without flags keeps those of Consul's clients, which may be too large to send.
  const flags = Number.isSafeInteger(Number(seen?.flags)) ? seen?.flags : undefined;
  const condition = seen === undefined ? { ifAbsent: true } : { ifVersion: seen.version, flags };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    setBusy(true);
    checkValue(namespace, key, value)
      .then(() => call('config/put', { namespace, key, value: base64Of(value), secret, reason, ...condition }))
      .then(
        () => onDone(key),
        (refused: unknown) => setError(refused as Error),
      )
      .finally(() => setBusy(false));
  };
  const faultOf = (...fields: readonly string[]): string | undefined =>
    error instanceof RejectedError && fields.includes(error.field)
      ? error.message.replace(`${error.field}: `, '')
      : undefined;
  const faults = {
    key: faultOf('key', 'if_absent'),
    value: faultOf('value', 'if_version', 'body'),
    reason: faultOf('reason'),
  };
  const isElsewhere = error !== undefined && Object.values(faults).every((fault) => fault === undefined);
  return (
    <>
      <form onSubmit={onSubmit}>
        {seen === undefined && (
          <Field label="Name" fault={faults.key}>
            <input
              value={key}
              placeholder="web/timeout"
              autocapitalize="off"
              autocomplete="off"
              spellcheck={false}
              onInput={(event) => setKey(event.currentTarget.value.trim())}
            />
          </Field>
        )}
        <Field label="Value" fault={faults.value}>
          <textarea
            class={secret ? 'secret' : ''}
            value={value}
            rows={Math.min(16, value.split('\n').length + 1)}
            autocapitalize="off"
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => setValue(event.currentTarget.value)}
          />
        </Field>
        <label class="choice">
          <input type="checkbox" checked={secret} onChange={(event) => setSecret(event.currentTarget.checked)} />
          Secret: hidden until somebody asks for it
        </label>
        <Field label="Reason" fault={faults.reason}>
          <input value={reason} maxLength={256} onInput={(event) => setReason(event.currentTarget.value)} />
        </Field>
        <button type="submit" disabled={isBusy}>
          {seen === undefined ? 'Create the key' : 'Save the value'}
        </button>
        <Command text={commandOf(wordsOf({ key, value, secret, reason, seen }), namespace)} />
      </form>
      {isElsewhere && <ErrorNote error={error} />}
    </>
  );
}

interface Draft {
  readonly key: string;
  readonly value: string;
  readonly secret: boolean;
  readonly reason: string;
  readonly seen: ConfigJson | undefined;
}

/** Builds the CLI arguments. A value that is secret, long or looks like an option is read from standard input. */
function wordsOf({ key, reason, secret, seen, value }: Draft): readonly string[] {
  const isPlain = !secret && /^(?!-).{0,80}$/.test(value);
  const secrecy = secret === (seen?.secret ?? false) ? [] : ['--no-secret'];
  return [
    'config',
    'set',
    key || 'web/timeout',
    isPlain ? value : '-',
    ...(secret ? ['--secret'] : secrecy),
    ...(seen === undefined ? ['--if-absent'] : ['--if-version', seen.version]),
    ...(reason === '' ? [] : ['--reason', reason]),
  ];
}
