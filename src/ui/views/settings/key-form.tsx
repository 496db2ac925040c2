import { useState } from 'preact/hooks';
import { nextKeyOf } from '../../../client/config/next-key.ts';
import { readSchema, schemaFaults } from '../../../client/config/schema-check.ts';
import { releasedKeyOf } from '../../../domain/settings/special-keys.ts';
import { Buttons, ChangeForm, Field, useFixed } from '../../components/action.tsx';
import { call } from '../../data/api.ts';
import { NoResponseError, RejectedError } from '../../data/http.ts';
import { linkToKey } from '../../data/links.ts';
import { base64Of, bytesOf, type ConfigJson } from '../../data/model.ts';
import { Difference, textOf } from './difference.tsx';

interface KeyFormProps {
  readonly namespace: string;
  /** The key's name, or the prefix for a new key. */
  readonly name: string;
  readonly present?: ConfigJson | undefined;
  /** Writes the value of a gradual release, which may have begun. */
  readonly release?: { readonly next: ConfigJson | undefined };
  /** The stored values are secret, and the user has not revealed them. */
  readonly isHidden?: boolean;
}

interface Draft {
  readonly key: string;
  readonly value: string;
  readonly isTyped?: true;
  readonly secret: boolean;
  /** The share of a release, in percent. */
  readonly share: string;
}

/** The member was upgraded since the page was opened, and has other files. */
const missingPart = 'cannot be checked: a part of this page is missing; copy the value, and reload the page';

/** Edits a value, checks it, shows the diff, and saves it unless somebody else has changed it since the form opened. */
export function KeyForm(props: KeyFormProps) {
  const fixed = useFixed(props);
  const { isHidden = false, name, namespace, present, release } = fixed;
  const source = release?.next ?? present;
  const [draft, setDraft] = useState<Draft>({
    key: name,
    value: textOf(source) ?? '',
    secret: present?.secret === true || release?.next?.secret === true,
    share: release?.next?.flags ?? '10',
  });
  const [{ error, isChecked, warning }, setStep] = useState<{
    error?: Error;
    isChecked?: true;
    warning?: string | undefined;
  }>({});
  const { isTyped, secret, value } = draft;
  const isNew = present === undefined && !release;
  const key = isNew ? draft.key.trim() : name;
  if (isChecked)
    return (
      <Review
        {...fixed}
        draft={{ ...draft, key }}
        warning={warning}
        onBack={(failure) => setStep(failure ? { error: failure } : {})}
      />
    );
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    checkValue(namespace, key, value)
      .then(() => syntaxErrorOf(key, value))
      .then(
        (text) => setStep({ isChecked: true, warning: text }),
        (failure: Error) => setStep({ error: failure }),
      );
  };
  const fault = error?.message.replace(/^\w+: /, '');
  const isNameFault = isNew && isAboutName(error);
  const plain = { autocapitalize: 'off', autocomplete: 'off', spellcheck: false } as const;
  // A text area turns CRLF into LF.
  const newline = textOf(source)?.includes('\r\n') ? '\r\n' : '\n';
  const isConcealed = isHidden && !isTyped;
  return (
    <form class="stack" onSubmit={onSubmit}>
      {isNew && (
        <Field label="Name" fault={isNameFault ? fault : undefined}>
          <input
            {...plain}
            required
            value={draft.key}
            placeholder="web/timeout"
            onInput={(event) => setDraft({ ...draft, key: event.currentTarget.value })}
          />
        </Field>
      )}
      <Field label="Value" fault={isNameFault ? undefined : fault}>
        <textarea
          {...plain}
          class={secret ? 'secret' : ''}
          value={isConcealed ? '' : value.replaceAll('\r\n', '\n')}
          placeholder={isConcealed ? 'Unchanged' : ''}
          rows={Math.min(18, value.split('\n').length + 3)}
          onInput={(event) =>
            setDraft({ ...draft, isTyped: true, value: event.currentTarget.value.replaceAll('\n', newline) })
          }
        />
      </Field>
      <Options draft={draft} isRelease={release !== undefined} onChange={setDraft} />
      <Buttons>
        <button type="submit" class="primary">
          Review
        </button>
      </Buttons>
    </form>
  );
}

interface OptionsProps {
  readonly draft: Draft;
  readonly isRelease: boolean;
  readonly onChange: (draft: Draft) => void;
}

function Options({ draft, isRelease, onChange }: OptionsProps) {
  const { secret, share } = draft;
  return (
    <>
      {isRelease && (
        <label>
          Percent of the instances
          <input
            type="number"
            required
            min={1}
            max={100}
            value={share}
            onInput={(event) => onChange({ ...draft, share: event.currentTarget.value })}
          />
        </label>
      )}
      <label class="inline">
        <input
          type="checkbox"
          checked={secret}
          onChange={(event) => onChange({ ...draft, secret: event.currentTarget.checked })}
        />
        Secret: hidden until a reader reveals it
      </label>
    </>
  );
}

function isAboutName(error: unknown): error is RejectedError {
  return error instanceof RejectedError && ['key', 'if_absent'].includes(error.field);
}

interface ReviewProps extends KeyFormProps {
  readonly draft: Draft;
  readonly warning: string | undefined;
  readonly onBack: (error?: Error) => void;
}

function Review({ draft, isHidden = false, namespace, onBack, present, release, warning }: ReviewProps) {
  const { key, secret, share, value } = draft;
  const replaced = release ? release.next : present;
  // A box that was never ticked is no request to reveal anything, such as the release of a secret.
  const wanted = secret || (present?.secret || replaced?.secret ? false : undefined);
  const put = (reason: string): Promise<unknown> => {
    const condition = present ? { ifVersion: present.version } : { ifAbsent: true };
    const flags = keptFlags(present);
    return call('config/put', { namespace, key, value: base64Of(value), secret: wanted, flags, reason, ...condition });
  };
  const putRelease = (reason: string): Promise<void> =>
    changeRelease({ namespace, key, present, next: release?.next, reason }, [
      { key: nextKeyOf(key), value: base64Of(value), secret: wanted, flags: share },
    ]);
  const save = async (reason: string): Promise<void> => {
    try {
      await (release ? putRelease(reason) : put(reason));
      location.hash = linkToKey(namespace, key);
    } catch (error) {
      if (isAboutName(error)) onBack(error);
      throw error;
    }
  };
  // A value that is secret, long or looks like an option is read from standard input.
  const argument = !secret && !isHidden && /^(?!-).{0,80}$/.test(value) ? value : '-';
  const secrecy = secret ? ['--secret'] : (replaced ?? present)?.secret ? ['--no-secret'] : [];
  const options = release ? ['--share', share] : replaced ? ['--if-version', replaced.version] : ['--if-absent'];
  const isBinary = textOf(replaced ?? present) === undefined;
  return (
    <ChangeForm
      submit={release ? `Release to ${share}%` : 'Save'}
      warning={warning ?? (isBinary ? 'This replaces a binary value with text' : undefined)}
      words={['config', release ? 'release' : 'set', key, argument, ...secrecy, ...options]}
      namespace={namespace}
      onBack={() => onBack()}
      onSubmit={save}
    >
      <Difference before={textOf(present)} after={value} isHidden={isHidden || (secret && !present?.secret)} />
    </ChangeForm>
  );
}

interface ReleaseChange {
  readonly namespace: string;
  readonly key: string;
  readonly present: ConfigJson | undefined;
  readonly next: ConfigJson | undefined;
  readonly reason: string | undefined;
}

/** Applies operations if the key and its release are as the form showed them: either may have become secret since. */
export async function changeRelease(change: ReleaseChange, then: readonly object[]): Promise<void> {
  const { key, namespace, next, present, reason } = change;
  const compare = [
    { key, version: present?.version ?? 0 },
    { key: nextKeyOf(key), version: next?.version ?? 0 },
  ];
  const { succeeded } = await call<{ succeeded: boolean }>('config/txn', { namespace, compare, then, reason });
  if (!succeeded) throw new Error('The key or its release has changed. Close this form, and review it again.');
}

/** A write without flags keeps those of Consul's clients, which may be too large to send. */
export function keptFlags(present: ConfigJson | undefined): string | undefined {
  return Number.isSafeInteger(Number(present?.flags)) ? present?.flags : undefined;
}

/** Validates a value against its key's schemas, which members do not do. Rejects like `call`. */
async function checkValue(namespace: string, key: string, value: string): Promise<void> {
  const schemaAt = (schema: string): Promise<Uint8Array | undefined> =>
    readSchema(async () => {
      const { entry } = await call<{ readonly entry?: ConfigJson }>('config/get', { namespace, key: schema });
      return entry && bytesOf(entry);
    });
  let faults: string | undefined;
  try {
    faults = await schemaFaults([{ key, value: new TextEncoder().encode(value) }], schemaAt);
  } catch (error) {
    if (error instanceof RejectedError || error instanceof NoResponseError) throw error;
    faults = missingPart;
  }
  if (faults !== undefined) throw new RejectedError({ status: 400, field: 'value', detail: faults });
}

/** The first syntax error, if the name of the key ends like a JSON or YAML file. */
async function syntaxErrorOf(key: string, value: string): Promise<string | undefined> {
  const name = releasedKeyOf(key) ?? key;
  if (/\.ya?ml$/i.test(name)) {
    const yaml = await import('yaml').catch(() => undefined);
    if (yaml === undefined) return `The value ${missingPart}`;
    const [error] = yaml.parseAllDocuments(value).flatMap(({ errors }) => errors);
    return error && `Invalid YAML: ${error.message.replace(/:?\n.*/s, '')}`;
  }
  try {
    if (/\.json$/i.test(name)) JSON.parse(value.replace(/^\uFEFF/, ''));
    return undefined;
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
}
