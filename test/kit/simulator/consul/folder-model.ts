import { unreachable } from '../../../../src/base/assert.ts';
import type { Model } from '../linearizability/types.ts';
import { type ConsulResponse, type KeyContent, type KeyName, keyNames, type KeyStep } from './types.ts';

/** What happens atomically. One request may consist of several of these. */
export type FolderInput =
  | { readonly kind: 'steps'; readonly steps: readonly KeyStep[] }
  | { readonly kind: 'end-session'; readonly session: string }
  | { readonly kind: 'get-session'; readonly session: string }
  /** Takes a key from a session that has ended. */
  | { readonly kind: 'free'; readonly session: string; readonly key: KeyName; readonly deletes: boolean };

type Keys = Partial<Record<KeyName, KeyContent | undefined>>;

interface FolderState {
  readonly keys: Readonly<Keys>;
  /** Sorted. Clients use a session only after it was created, so all others are live. */
  readonly ended: readonly string[];
}

/** The keys of one folder, and the sessions that lock them. */
export const folderModel: Model<FolderInput, ConsulResponse, FolderState> = {
  initial: () => ({ keys: {}, ended: [] }),
  step: (state, input, output) => {
    if (input.kind === 'steps') return afterSteps(state, input.steps, output);
    const { ended, keys } = state;
    const hasEnded = ended.includes(input.session);
    if (input.kind === 'end-session') return hasEnded ? state : { keys, ended: [...ended, input.session].sort() };
    if (input.kind === 'get-session') return hasEnded === (output?.result === 'rejected') ? state : undefined;
    if (!hasEnded) return undefined;
    const content = keys[input.key];
    if (content?.session !== input.session) return state;
    return { ended, keys: { ...keys, [input.key]: input.deletes ? undefined : { value: content.value, session: '' } } };
  },
  isReadOnly: (input, { result }) => {
    if (input.kind !== 'steps') return input.kind === 'get-session';
    return result !== 'ok' || input.steps.every(({ verb }) => verb === 'get-or-empty' || verb === 'check-index');
  },
  identify: stateText,
  describe: (input, output) => `${JSON.stringify(input)} -> ${JSON.stringify(output ?? 'unknown')}`,
  describeState: stateText,
};

export function contentText(content: KeyContent | undefined): string {
  if (content === undefined) return 'absent';
  return content.session === '' ? `${content.value}` : `${content.value} held by ${content.session}`;
}

function stateText({ ended, keys }: FolderState): string {
  return `${keyNames.map((key) => `${key} ${contentText(keys[key])}`).join(', ')}; ended sessions [${ended.join()}]`;
}

function afterSteps(
  state: FolderState,
  steps: readonly KeyStep[],
  output: ConsulResponse | undefined,
): FolderState | undefined {
  const { ended } = state;
  if (steps.some((step) => step.verb === 'lock' && ended.includes(step.session))) {
    return output?.result === 'invalid-session' ? state : undefined;
  }
  const keys: Keys = { ...state.keys };
  for (const step of steps) {
    const content = keys[step.key];
    if (!isAllowed(step, content)) return output?.result === 'rejected' ? state : undefined;
    const wasRead = step.verb === 'get-or-empty' && output?.result === 'ok';
    if (wasRead && !isSame(content, output.keys?.[step.key])) return undefined;
    keys[step.key] = contentAfter(step, content);
  }
  return output === undefined || output.result === 'ok' ? { ended, keys } : undefined;
}

function isAllowed(step: KeyStep, content: KeyContent | undefined): boolean {
  if (step.verb === 'cas' || step.verb === 'check-index') return isSame(content, step.expected);
  if (step.verb === 'delete-cas') return content === undefined || isSame(content, step.expected);
  const holder = content?.session ?? '';
  return !('session' in step) || holder === step.session || (step.verb === 'lock' && holder === '');
}

function contentAfter(step: KeyStep, content: KeyContent | undefined): KeyContent | undefined {
  switch (step.verb) {
    case 'get-or-empty':
    case 'check-index':
      return content;
    case 'delete':
    case 'delete-cas':
      return undefined;
    // Locks are advisory: anybody may write the value, and the holder stays.
    case 'set':
    case 'cas':
      return { value: step.value, session: content?.session ?? '' };
    case 'lock':
      return { value: step.value, session: step.session };
    case 'unlock':
      return { value: step.value, session: '' };
    default:
      return unreachable(step);
  }
}

function isSame(one: KeyContent | undefined, other: KeyContent | undefined): boolean {
  return one?.value === other?.value && one?.session === other?.session;
}
