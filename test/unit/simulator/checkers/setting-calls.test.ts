import { expect, it } from 'vitest';
import { encodeConfigCommand } from '../../../../src/core/state-machine/tables/config-table.ts';
import { type CommandBody, type CommandResult, stateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { Action, SettingOperation, SettingsChange } from '../../../kit/simulator/types.ts';
import { SeenRevisions } from '../../../kit/simulator/checkers/seen-revisions.ts';
import { SettingCalls } from '../../../kit/simulator/checkers/setting-calls.ts';
import { TableStory } from '../../../kit/simulator/checkers/table-story.ts';

type Change = Extract<Action, { kind: 'change-settings' }>;

const put = (name: string, value: number): SettingOperation => ({ kind: 'put', name, value, version: 0 });
const remove = (name: string): SettingOperation => ({ kind: 'delete', name, value: 0, version: 0 });
const restore = (name: string, version: number): SettingOperation => ({ kind: 'restore', name, value: 0, version });

function changeOf(mark: string, ...then: SettingOperation[]): Change {
  return { kind: 'change-settings', mark, compare: [], then, otherwise: [] };
}

function bodyOf({ compare, otherwise, then }: SettingsChange): CommandBody {
  const operation = ({ kind, name: key, value, version }: SettingOperation) => {
    if (kind === 'put') return { kind, key, value: Buffer.from(`${value} `), flags: 0, isSecret: false };
    return kind === 'delete' ? { kind, key } : { kind, key, version };
  };
  const command = encodeConfigCommand({
    namespace: 'default',
    compare: compare.map(({ name: key, version }) => ({ key, version })),
    then: then.map(operation),
    otherwise: otherwise.map(operation),
  });
  return { kind: 'change-table', table: 'config', command };
}

/** The checker's verdict on `run`, after four acknowledged changes of `k`. */
function verdict(run: (story: TableStory, make: (change: Change, versions: number[]) => void) => void): string {
  const story = new TableStory(
    (view, ledger) => new SettingCalls(view, ledger, new SeenRevisions(view), stateMachineLimits),
  );
  const make = (change: Change, versions: number[]): void => {
    story.apply(bodyOf(change), change.mark);
    story.call(change, { versions });
  };
  make(changeOf('1', put('k', 10)), [1]);
  make(changeOf('2', put('k', 20), put('j', 21)), [2, 1]);
  make(changeOf('3', restore('k', 1)), [3]);
  make(changeOf('4', remove('j')), [2]);
  run(story, make);
  return story.end();
}

/** Falsifies the result of a change to one setting. */
const otherVersion = (result: CommandResult): CommandResult =>
  result.kind === 'table-changed' ? { ...result, result: new Uint8Array([1, 1, 9, 1]) } : result;
const get = (name: string): Action => ({ kind: 'get-setting', name });
const late = changeOf('5', put('k', 50));

it.each<[string, RegExp | '', Parameters<typeof verdict>[0]]>([
  ['a valid history', '', (story) => story.call(get('k'), { version: 3, value: 10 })],
  ['a deletion that is read', '', (story) => story.call(get('j'), { version: 0, value: 0 })],
  ['a deleted setting that comes back', '', (_, make) => make(changeOf('5', restore('j', 0)), [3])],
  ['a lost write', /has 3=10/, (story) => story.call(get('k'), { version: 2, value: 20 })],
  ['a write that the log does not have', /the log does not have it/, (story) => story.call(late, { versions: [4] })],
  ['another answer than that of the log', /answered otherwise/, (_, make) => make(late, [5])],
  [
    'a failed write that has an effect',
    /changed settings at 5/,
    (story) => {
      story.apply(bodyOf(late), '5');
      story.call(late, { kind: 'failed', reason: 'X' });
    },
  ],
  [
    'a refusal without a reason',
    /does not refuse it/,
    (story) => {
      story.apply(bodyOf(late), '5');
      story.call(late, { kind: 'refused', reason: 'X' });
    },
  ],
  ['a write that is applied twice', /applied before, at 4/, (story) => void story.apply(bodyOf(late), '4')],
  [
    'a condition that was left out',
    /the log has another change/,
    (story) => {
      story.apply(bodyOf(late), '5');
      story.call({ ...late, compare: [{ name: 'k', version: 7 }] }, { versions: [4] });
    },
  ],
  ['a wrong version', /put k: version 9 comes behind 3/, (story) => void story.apply(bodyOf(late), '5', otherVersion)],
  [
    'a transaction whose comparison fails',
    '',
    (story) => {
      const change = { ...late, compare: [{ name: 'k', version: 1 }], otherwise: [put('j', 51)] };
      story.apply(bodyOf(change), '5');
      story.call(change, { succeeded: false, versions: [3] });
    },
  ],
])('the checker of settings judges %s', (_what, expected, run) => {
  if (expected === '') expect(verdict(run)).toBe('');
  else expect(verdict(run)).toMatch(expected);
});
