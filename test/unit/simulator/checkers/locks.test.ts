import { expect, it } from 'vitest';
import { encodeLockCommand, type LockCommand } from '../../../../src/core/state-machine/tables/lock-table.ts';
import type { Action } from '../../../kit/simulator/types.ts';
import { Locks } from '../../../kit/simulator/checkers/locks.ts';
import { TableStory } from '../../../kit/simulator/checkers/table-story.ts';

const asked: Action = { kind: 'lock', mark: 'second', name: 'job', waitMs: 1 };

/** Lease 1 has the lock, lease 2 waits for it. */
function setUp(): { readonly story: TableStory; readonly change: (command: LockCommand, reason?: string) => void } {
  const story = new TableStory((view, ledger) => new Locks(view, ledger));
  const change = (command: LockCommand, reason = ''): void => {
    story.apply({ kind: 'change-table', table: 'locks', command: encodeLockCommand(command) }, reason);
  };
  for (const [at, mark] of ['first', 'second'].entries()) {
    story.apply({ kind: 'grant-lease', ttlMs: 1_000 }, '');
    const owner = { leaseId: at + 1, identity: 'a', origin: 'o', reason: mark };
    change({ kind: 'lock', namespace: 'default', name: 'job', ...owner, call: 1, waits: true }, mark);
  }
  return { story, change };
}

it('the lock checker accepts a handover after the lease of the holder ends', () => {
  const { change, story } = setUp();
  story.apply({ kind: 'revoke-lease', leaseId: 1 }, '');
  change({ kind: 'release', leaseId: 1, term: 1 });
  story.call(asked, { fence: 3 });
  expect(story.end()).toBe('');
});

it('the lock checker detects a caller that gets the token of another holder', () => {
  const { story } = setUp();
  story.call(asked, { fence: 1 });
  expect(story.end()).toMatch(/it got the token 1, the log says otherwise/);
});

it('the lock checker detects a lock still held by an ended lease', () => {
  const { story } = setUp();
  story.apply({ kind: 'revoke-lease', leaseId: 1 }, '');
  expect(story.end()).toMatch(/job is left to lease 1/);
});

it('the lock checker accepts the result of an earlier attempt', () => {
  const { story } = setUp();
  const unlock = { kind: 'unlock', namespace: 'default', name: 'job', leaseId: 1, call: 1 } as const;
  const body = { kind: 'change-table', table: 'locks', command: encodeLockCommand(unlock) } as const;
  for (let i = 0; i < 2; i++) story.apply(body, '', undefined, 'unlock-1');
  expect(story.end()).toBe('');
});

it('the lock checker detects a second holder', () => {
  const { story } = setUp();
  const owner = { leaseId: 2, identity: 'a', origin: 'o', reason: '' };
  const command = encodeLockCommand({
    kind: 'lock',
    namespace: 'default',
    name: 'job',
    ...owner,
    call: 2,
    waits: true,
  });
  story.apply({ kind: 'change-table', table: 'locks', command }, 'second', (result) => {
    return result.kind === 'table-changed' ? { ...result, result: new Uint8Array([0, 3]) } : result;
  });
  expect(story.end()).toMatch(/was answered with held 3, meant is waiting 0/);
});
