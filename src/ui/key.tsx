import { useRef, useState } from 'preact/hooks';
import { nextKeyOf } from '../client/config/next-key.ts';
import { call, RejectedError } from './api.ts';
import { Time } from './history.tsx';
import { useCall } from './hooks.ts';
import { KeyForm } from './key-form.tsx';
import { useKey } from './key-hooks.ts';
import { changedLines } from './line-diff.ts';
import { commandOf, type ConfigJson, valueOf } from './model.ts';
import { Command, Fold, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkToKey } from './route.ts';

interface KeyProps {
  readonly namespace: string;
  readonly name: string;
}

/** The longest time that a diff may block the page. */
const searchMsMax = 300;

/** Shows a key's value and versions, with diffs and rollback. */
export function Key({ name, namespace }: KeyProps) {
  const request = { namespace, key: name };
  const live = useKey(namespace, name);
  const entry = live.value?.find(({ key }) => key === name);
  const next = live.value?.find(({ key }) => key === nextKeyOf(name));
  const { again, value, ...called } = useCall<{ entries: readonly ConfigJson[] }>('config/history', request, entry);
  // The watch covers a prefix, so it is denied to a user who may read only this key.
  const mayNotFollow = live.trouble instanceof RejectedError && live.trouble.status === 403;
  const trouble = called.trouble ?? (mayNotFollow ? undefined : live.trouble);
  const [isRevealed, setRevealed] = useState(false);
  const versions = value?.entries ?? [];
  const [present] = versions;
  const isHidden = versions.some(({ secret }) => secret) && !isRevealed;
  return (
    <>
      <nav aria-label="Path">
        <a href={`#/configuration/${encodeURIComponent(namespace)}`}>Configuration</a>
      </nav>
      <Title>{name}</Title>
      {trouble !== undefined && <ErrorNote error={trouble} />}
      {value !== undefined && present === undefined && (
        <p class="note">This key does not exist and has no history. See the list of all keys.</p>
      )}
      {present !== undefined && (
        <div class="columns">
          <section aria-label="Value">
            {isHidden ? (
              <button type="button" onClick={() => setRevealed(true)}>
                Show the secret value
              </button>
            ) : (
              <pre tabIndex={0}>
                {present.deleted ? 'It was deleted.' : (valueOf(present) ?? 'The value is binary.')}
              </pre>
            )}
            {next !== undefined && (
              <p class="note">
                A release gives {next.flags ?? 0} % of the instances{' '}
                <a href={linkToKey(namespace, next.key)}>another value</a>.
              </p>
            )}
            <Fold summary={present.deleted ? 'Create it again…' : 'Change the value…'}>
              {(close) => (
                <KeyForm
                  namespace={namespace}
                  name={name}
                  present={present.deleted ? undefined : present}
                  isHidden={isHidden}
                  onDone={() => {
                    close();
                    again();
                  }}
                />
              )}
            </Fold>
            <h2>Versions</h2>
            <ol class="versions">
              {versions.map((each, i) => (
                <li key={each.version} class="note">
                  <Version
                    names={request}
                    present={present}
                    version={each}
                    before={versions[i + 1]}
                    isHidden={isHidden}
                    onDone={again}
                  />
                </li>
              ))}
            </ol>
          </section>
          <Terminal
            commands={['get', 'edit', 'history', ...(next === undefined ? [] : ['promote', 'abort'])].map((each) =>
              commandOf(['config', each, name], namespace),
            )}
          />
        </div>
      )}
    </>
  );
}

interface VersionProps {
  readonly names: { readonly namespace: string; readonly key: string };
  readonly present: ConfigJson;
  readonly version: ConfigJson;
  readonly before: ConfigJson | undefined;
  readonly isHidden: boolean;
  readonly onDone: () => void;
}

function Version({ before, isHidden, names, onDone, present, version }: VersionProps) {
  const isPresent = version === present;
  return (
    <details>
      <summary>
        <strong>
          Version {version.version}
          {isPresent && ', the current one'}
        </strong>{' '}
        {version.deleted && 'deleted '}by {version.identity}, <Time ms={Number(version.timeMs)} />
        {version.reason === '' ? '' : `: ${version.reason}`}
      </summary>
      {isHidden ? <p class="quiet">The value is secret.</p> : <Difference before={before} after={version} />}
      {!isPresent && !version.deleted && (
        <Rollback names={names} present={present} to={version.version} onDone={onDone} />
      )}
    </details>
  );
}

function Difference({ after, before }: { readonly before: ConfigJson | undefined; readonly after: ConfigJson }) {
  const textOf = (entry: ConfigJson): string => (entry.deleted ? '' : (valueOf(entry) ?? ''));
  if ([before, after].some((entry) => entry !== undefined && valueOf(entry) === undefined)) {
    return <p class="quiet">The value is binary.</p>;
  }
  if (before === undefined) return <pre tabIndex={0}>{textOf(after)}</pre>;
  const lines = changedLines(textOf(before), textOf(after), searchMsMax);
  if (lines === undefined) return <p class="quiet">The diff is too large to show.</p>;
  if (lines.length === 0) return <p class="quiet">The value is unchanged.</p>;
  return (
    <pre tabIndex={0} aria-label={`Difference to version ${before.version}`}>
      {lines.map((line, i) => (
        <span key={i} class={{ '+': 'added', '-': 'removed' }[line[0] ?? '']}>
          {line}
        </span>
      ))}
    </pre>
  );
}

interface RollbackProps {
  readonly names: { readonly namespace: string; readonly key: string };
  readonly present: ConfigJson;
  readonly to: string;
  readonly onDone: () => void;
}

/** Restores an earlier version, unless the key was changed concurrently. */
function Rollback({ names, onDone, present, to }: RollbackProps) {
  const field = useRef<HTMLInputElement>(null);
  const [error, setError] = useState<Error>();
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    const reason = field.current?.value ?? '';
    // A deleted key has no version to compare.
    const ifVersion = present.deleted ? '0' : present.version;
    call('config/rollback', { ...names, toVersion: to, ifVersion, reason }).then(
      () => {
        setError(undefined);
        onDone();
      },
      (refused: unknown) => setError(refused as Error),
    );
  };
  return (
    <>
      <form class="change" onSubmit={onSubmit}>
        <label>
          Reason
          <input ref={field} maxLength={256} />
        </label>
        <button type="submit">Roll back</button>
        <Command text={commandOf(['config', 'rollback', names.key, '--to', to], names.namespace)} />
      </form>
      {error !== undefined && <ErrorNote error={error} />}
    </>
  );
}
