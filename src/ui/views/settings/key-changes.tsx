// Key changes that need no new value. Each applies only to the versions that the user saw when the form opened.
import { isSecretRelease } from '../../../domain/settings/release-secrecy.ts';
import { ChangeForm, useFixed } from '../../components/action.tsx';
import { call } from '../../data/api.ts';
import type { ConfigJson } from '../../data/model.ts';
import { Difference, textOf } from './difference.tsx';
import { changeRelease, keptFlags } from './key-form.tsx';

export interface KeyState {
  readonly namespace: string;
  readonly name: string;
  readonly present: ConfigJson | undefined;
  /** The value of its gradual release. */
  readonly next: ConfigJson | undefined;
  readonly isHidden: boolean;
}

function releaseWarning(next: ConfigJson | undefined): string | undefined {
  return next && `${next.flags ?? 0}% of the instances keep the value of the release`;
}

export function DeleteForm(props: KeyState) {
  const { isHidden, name: key, namespace, next, present } = useFixed(props);
  return (
    <ChangeForm
      submit="Delete"
      isDangerous
      warning={releaseWarning(next)}
      words={['config', 'delete', key]}
      namespace={namespace}
      onSubmit={async (reason) => {
        await call('config/delete', { namespace, key, ifVersion: present?.version, reason });
      }}
    >
      <p>Programs that follow this key lose its value at once.</p>
      <Difference before={textOf(present)} after="" isHidden={isHidden} />
    </ChangeForm>
  );
}

export function RollbackForm(props: KeyState & { readonly to: ConfigJson }) {
  const { isHidden, name: key, namespace, next, present, to } = useFixed(props);
  const request = { namespace, key, toVersion: to.version, ifVersion: present?.version };
  return (
    <ChangeForm
      submit="Roll back"
      warning={releaseWarning(next)}
      words={['config', 'rollback', key, '--to', to.version]}
      namespace={namespace}
      onSubmit={async (reason) => {
        await call('config/rollback', { reason, ...request });
      }}
    >
      <Difference before={textOf(present)} after={textOf(to)} isHidden={isHidden} />
    </ChangeForm>
  );
}

export function PromoteForm(props: KeyState & { readonly next: ConfigJson }) {
  const { isHidden, name: key, namespace, next, present } = useFixed(props);
  const secret = isSecretRelease(present, next);
  const promote = (reason: string): Promise<void> =>
    changeRelease({ namespace, key, present, next, reason: reason || next.reason }, [
      { key, value: next.value, secret, flags: keptFlags(present) },
      { key: next.key, delete: true },
    ]);
  return (
    <ChangeForm
      submit="Promote"
      warning={present?.secret && !secret ? 'The key becomes plain, as its release is' : undefined}
      words={['config', 'promote', key]}
      namespace={namespace}
      onSubmit={promote}
    >
      <Difference before={textOf(present)} after={textOf(next)} isHidden={isHidden} />
    </ChangeForm>
  );
}

export function AbortForm(props: KeyState & { readonly next: ConfigJson }) {
  const { isHidden, name, namespace, next, present } = useFixed(props);
  return (
    <ChangeForm
      submit="Abort the release"
      isDangerous
      words={['config', 'abort', name]}
      namespace={namespace}
      onSubmit={async (reason) => {
        await call('config/delete', { namespace, key: next.key, ifVersion: next.version, reason });
      }}
    >
      <Difference before={textOf(next)} after={textOf(present)} isHidden={isHidden} />
    </ChangeForm>
  );
}
