import { useState } from 'preact/hooks';
import { isSchemaKey, nextKeyOf, releasedKeyOf } from '../../../domain/settings/special-keys.ts';
import { Action } from '../../components/action.tsx';
import { Time } from '../../components/history.tsx';
import { Card, Page } from '../../components/page.tsx';
import { ShortList } from '../../components/short-list.tsx';
import { isDenied } from '../../data/api.ts';
import { useCall } from '../../data/hooks.ts';
import { linkOf } from '../../data/links.ts';
import { commandOf, type ConfigJson, valueOf } from '../../data/model.ts';
import { useMay } from '../../data/permissions.ts';
import { Difference, textOf } from './difference.tsx';
import { AbortForm, DeleteForm, type KeyState, PromoteForm, RollbackForm } from './key-changes.tsx';
import { KeyForm } from './key-form.tsx';
import { useKey } from './key-hooks.ts';

/** A key's value, release and versions. */
export function Key({ name, namespace }: { readonly namespace: string; readonly name: string }) {
  const watched = useKey(namespace, name);
  const next = watched.value?.find(({ key }) => key === nextKeyOf(name));
  const options = watched.trouble ? {} : { everyMs: 500, revision: watched.value };
  const request = { namespace, key: name, allowWithheld: true };
  const history = useCall<{ entries: readonly ConfigJson[] }>('config/history', request, options);
  // The watch covers a prefix, so it is denied to a user who may read only this key.
  const trouble = history.trouble ?? (isDenied(watched.trouble) ? undefined : watched.trouble);
  const [isRevealed, setRevealed] = useState(false);
  const versions = history.value?.entries ?? [];
  const present = versions[0]?.deleted ? undefined : versions[0];
  const isWithheld = [next, ...versions].some((each) => each?.withheld);
  const isHidden = isWithheld || ([next, ...versions].some((each) => each?.secret) && !isRevealed);
  const state: KeyState = { namespace, name, present, next, isHidden };
  const mayChange = useMay('CONFIGURE', [`${namespace}/${name}`]) && history.value !== undefined;
  const mayRelease =
    useMay('CONFIGURE', [`${namespace}/${nextKeyOf(name)}`]) && mayChange && !isSchemaKey(name) && !releasedKeyOf(name);
  const actions = (
    <>
      <Action label="Delete" title={`Delete ${name}`} isOffered={mayChange && !!present}>
        <DeleteForm {...state} />
      </Action>
      <Action
        label={next ? 'Change the release' : 'Release gradually'}
        title={`Release a value of ${name}`}
        isOffered={mayRelease}
      >
        <KeyForm {...state} release={{ next }} />
      </Action>
      <Action label={present ? 'Edit' : 'Create'} title={`Edit ${name}`} isPrimary isOffered={mayChange}>
        <KeyForm {...state} />
      </Action>
    </>
  );
  return (
    <Page
      title={name}
      path={[[namespace === 'default' ? 'Settings' : `Settings of ${namespace}`, linkOf('configuration', namespace)]]}
      actions={actions}
      live={{ value: history.value, trouble }}
      commands={['get', 'edit', 'history'].map((command) => commandOf(['config', command, name], namespace))}
    >
      <Card title="Value">
        <div class="padded">
          {isWithheld && <p class="quiet">This key has a secret, which your role does not show.</p>}
          {isHidden && !isWithheld && (
            <button type="button" onClick={() => setRevealed(true)}>
              Show the secret value
            </button>
          )}
          {!present && <p class="quiet">{versions.length === 0 ? 'This key does not exist.' : 'It was deleted.'}</p>}
          {present && !isHidden && <pre tabIndex={0}>{valueOf(present) ?? 'The value is binary.'}</pre>}
        </div>
      </Card>
      {next && <Release {...state} next={next} isOffered={mayRelease} />}
      <Card title="Versions">
        <ShortList max={10} empty="It has no history.">
          {versions.map((each, i) => (
            <Version key={each.version} state={state} version={each} before={versions[i + 1]} mayChange={mayChange} />
          ))}
        </ShortList>
      </Card>
    </Page>
  );
}

function Release({ isOffered, ...state }: KeyState & { readonly next: ConfigJson; readonly isOffered: boolean }) {
  const { isHidden, next, present } = state;
  const actions = (
    <>
      <Action label="Abort" title="Give all instances the current value" isOffered={isOffered}>
        <AbortForm {...state} />
      </Action>
      <Action label="Promote" title="Give all instances the new value" isOffered={isOffered}>
        <PromoteForm {...state} />
      </Action>
    </>
  );
  return (
    <Card title={`Release to ${next.flags ?? 0}% of the instances`} actions={actions}>
      <div class="padded">
        <Difference before={textOf(present)} after={textOf(next)} isHidden={isHidden} />
      </div>
    </Card>
  );
}

interface VersionProps {
  readonly state: KeyState;
  readonly version: ConfigJson;
  readonly before: ConfigJson | undefined;
  readonly mayChange: boolean;
}

function Version({ before, mayChange, state, version }: VersionProps) {
  const [isOpen, setOpen] = useState(false);
  const isPresent = version === state.present;
  return (
    <li class="item version">
      <details onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          <strong>
            Version {version.version}
            {isPresent && ' (current)'}
          </strong>{' '}
          <span class="quiet">
            {version.deleted && 'deleted '}by {version.identity}, <Time ms={Number(version.timeMs)} />
            {version.reason && `: ${version.reason}`}
          </span>
        </summary>
        {isOpen && <Difference before={textOf(before)} after={textOf(version)} isHidden={state.isHidden} />}
      </details>
      <Action
        label="Roll back"
        title={`Roll back to version ${version.version}`}
        isOffered={mayChange && !isPresent && !version.deleted}
      >
        <RollbackForm {...state} to={version} />
      </Action>
    </li>
  );
}
