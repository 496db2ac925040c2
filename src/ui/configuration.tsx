import { useState } from 'preact/hooks';
import { releasedKeyOf } from '../client/config/next-key.ts';
import { Time } from './history.tsx';
import { Key } from './key.tsx';
import { KeyForm } from './key-form.tsx';
import { useKeys } from './key-hooks.ts';
import { commandOf, type ConfigJson, valueOf } from './model.ts';
import { Filter, Fold, Rows, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkToKey } from './route.ts';

interface ConfigurationProps {
  readonly namespace: string;
  /** A key; empty: all. */
  readonly name: string;
}

export function Configuration({ name, namespace }: ConfigurationProps) {
  return (
    <main>
      {name === '' ? (
        <Keys key={namespace} namespace={namespace} />
      ) : (
        <Key key={`${namespace} ${name}`} namespace={namespace} name={name} />
      )}
    </main>
  );
}

function Keys({ namespace }: Omit<ConfigurationProps, 'name'>) {
  const [prefix, setPrefix] = useState('');
  const { isLoading, showMore, trouble, value } = useKeys(namespace, prefix);
  const some = prefix === '' ? [] : [prefix];
  return (
    <>
      <Title>Configuration</Title>
      {trouble !== undefined && <ErrorNote error={trouble} />}
      <div class="columns">
        <section aria-label="Keys">
          <div class="fields">
            <label>
              Namespace
              <input
                value={namespace}
                onChange={(event) =>
                  (location.hash = `#/configuration/${encodeURIComponent(event.currentTarget.value)}`)
                }
              />
            </label>
            <Filter label="Keys that begin with" onText={setPrefix} />
          </div>
          <Fold summary="New key…">
            {() => (
              <KeyForm
                namespace={namespace}
                name={prefix}
                present={undefined}
                onDone={(key) => (location.hash = linkToKey(namespace, key))}
              />
            )}
          </Fold>
          {value === undefined && trouble === undefined && <p class="quiet">Loading…</p>}
          {value?.length === 0 && (
            <p class="note">{prefix === '' ? 'There is no key yet.' : 'No key has this prefix.'}</p>
          )}
          {value !== undefined && showMore !== undefined && (
            <p class="more">
              <span role="status">The first {value.length} keys are shown.</span>
              <button type="button" disabled={isLoading} onClick={showMore}>
                {isLoading ? 'Loading…' : 'Show more'}
              </button>
            </p>
          )}
          {value !== undefined && value.length > 0 && (
            <Rows
              label="Keys"
              rows={value}
              keyOf={({ key }) => key}
              draw={(entry) => <KeyRow entry={entry} namespace={namespace} />}
            />
          )}
        </section>
        <Terminal
          commands={[
            commandOf(['config', 'list', ...some], namespace),
            commandOf(['config', 'watch', ...some], namespace),
          ]}
        />
      </div>
    </>
  );
}

/** The number of characters that fit in a row. */
const shownMax = 200;

function KeyRow({ entry, namespace }: { readonly entry: ConfigJson; readonly namespace: string }) {
  const { flags = '0', key, secret = false, timeMs, version } = entry;
  const text = secret ? undefined : valueOf(entry);
  return (
    <a href={linkToKey(namespace, key)} class="unmarked">
      <span class="name">{key}</span>
      {text === undefined ? (
        <span class="why quiet">{secret ? 'secret' : 'binary'}</span>
      ) : (
        <code class="why">{text.slice(0, shownMax)}</code>
      )}
      <span class="facts">
        {releasedKeyOf(key) !== undefined && `for ${flags} % of the instances · `}
        version {version} · <Time ms={Number(timeMs)} />
      </span>
    </a>
  );
}
