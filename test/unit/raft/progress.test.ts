import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { Progress } from '../../../src/core/raft/progress.ts';

const limits = { inflightMessagesMax: 2, inflightBytesMax: 1000 };

/** In `replicate`, the follower holding 5 of the leader's 10 entries. */
function replicating(): Progress {
  const progress = new Progress(limits, 11, 0);
  progress.rejected(10, 5);
  progress.sent(1, 1, 0);
  progress.acknowledged(5, 0);
  return progress;
}

describe('Progress', () => {
  it('probes with one append at a time', () => {
    const progress = new Progress(limits, 11, 0);
    expect([progress.state, progress.open, progress.emptyAppendDue(0)]).toEqual(['probe', true, true]);
    progress.sent(3, 30, 0);
    expect([progress.paused, progress.next, progress.inflights.count]).toEqual([true, 11, 0]);
    expect(() => progress.sent(1, 1, 0)).toThrow(InvariantError);
    progress.responded(20);
    expect([progress.paused, progress.emptyAppendDue(0)]).toEqual([false, true]);
  });

  it('backs up to the hint on a rejection, and ignores stale rejections', () => {
    const progress = new Progress(limits, 11, 0);
    progress.sent(0, 0, 0);
    expect(progress.rejected(9, 3)).toBe(false);
    expect([progress.next, progress.paused]).toEqual([11, true]);
    expect(progress.rejected(10, 3)).toBe(true);
    expect([progress.next, progress.paused]).toEqual([4, false]);
    // The index drops by one even if the hint is not lower.
    expect(progress.rejected(3, 3)).toBe(true);
    expect(progress.next).toBe(3);
    expect(progress.rejected(2, 0)).toBe(true);
    expect(progress.next).toBe(1);
  });

  it('keeps next above the match index', () => {
    const progress = replicating();
    progress.becomeProbe();
    expect(progress.next).toBe(6);
    expect(progress.rejected(5, 0)).toBe(true);
    expect([progress.match, progress.next]).toEqual([5, 6]);
  });

  it('pipelines after the first acknowledgement, up to the window', () => {
    const progress = replicating();
    expect([progress.state, progress.match, progress.next]).toEqual(['replicate', 5, 6]);
    progress.sent(2, 20, 0);
    expect([progress.next, progress.open]).toEqual([8, true]);
    progress.sent(1, 10, 0);
    expect([progress.next, progress.open, progress.paused]).toEqual([9, false, false]);
    expect(progress.acknowledged(7, 0)).toBe(true);
    expect([progress.open, progress.inflights.count, progress.inflights.bytes]).toEqual([true, 1, 10]);
    expect(progress.acknowledged(6, 0)).toBe(false);
    expect(progress.match).toBe(7);
  });

  it('falls back to the match index when a pipelined append is rejected', () => {
    const progress = replicating();
    progress.sent(2, 20, 0);
    expect(progress.rejected(4, 0)).toBe(false);
    expect(progress.rejected(5, 0)).toBe(false);
    expect(progress.rejected(7, 2)).toBe(true);
    expect([progress.state, progress.next, progress.inflights.count]).toEqual(['probe', 6, 0]);
  });

  it('clears a snapshot failure when the follower restarts', () => {
    const progress = replicating();
    progress.becomeSnapshot();
    progress.snapshotFailed();
    expect(progress.snapshotHasFailed).toBe(true);
    progress.restart(11);
    expect([progress.snapshotHasFailed, progress.match]).toEqual([false, 0]);
  });

  it('accepts an acknowledgement beyond the last sent entry', () => {
    const progress = replicating();
    progress.acknowledged(9, 0);
    expect([progress.match, progress.next]).toEqual([9, 10]);
  });

  it('sends a new commit index once, and only if it covers an entry sent to the follower', () => {
    const progress = replicating();
    progress.sent(3, 30, 5);
    expect(progress.emptyAppendDue(5)).toBe(false);
    expect(progress.emptyAppendDue(8)).toBe(true);
    progress.sent(0, 0, 8);
    expect(progress.emptyAppendDue(8)).toBe(false);
    // All sent entries are announced as committed; later appends carry their own commit index.
    expect(progress.emptyAppendDue(9)).toBe(false);
  });

  it('switches from replicate to probe when unreachable, and does not resend a probe early', () => {
    const progress = replicating();
    progress.sent(1, 1, 0);
    progress.unreachable();
    expect([progress.state, progress.next, progress.emptyAppendDue(0)]).toEqual(['probe', 6, true]);
    progress.sent(1, 1, 0);
    progress.unreachable();
    expect(progress.paused).toBe(true);
  });

  it('pauses during a snapshot, then probes above it after a heartbeat response', () => {
    const progress = replicating();
    progress.becomeSnapshot();
    expect([progress.paused, progress.emptyAppendDue(9)]).toEqual([true, false]);
    progress.responded(10);
    progress.unreachable();
    expect(progress.rejected(5, 0)).toBe(false);
    expect(progress.state).toBe('snapshot');
    progress.snapshotInstalled(8);
    expect([progress.state, progress.next, progress.paused]).toEqual(['probe', 9, true]);
    progress.responded(10);
    expect([progress.paused, progress.emptyAppendDue(0)]).toEqual([false, true]);
  });

  it('retries from the match index after a failed snapshot', () => {
    const progress = replicating();
    progress.becomeSnapshot();
    progress.snapshotFailed();
    expect([progress.state, progress.next, progress.paused]).toEqual(['probe', 6, true]);
    expect(() => progress.snapshotFailed()).toThrow(InvariantError);
    expect(() => progress.snapshotInstalled(7)).toThrow(InvariantError);
  });

  it('leaves the snapshot state once the match index reaches the log base', () => {
    const progress = replicating();
    progress.becomeSnapshot();
    progress.acknowledged(6, 8);
    expect(progress.state).toBe('snapshot');
    progress.acknowledged(8, 8);
    expect([progress.state, progress.next]).toEqual(['replicate', 9]);
  });

  it('resets when the follower restarts', () => {
    const progress = replicating();
    progress.roundAcknowledged(4);
    progress.sent(1, 1, 3);
    progress.restart(11);
    expect([progress.state, progress.match, progress.next, progress.roundAcked]).toEqual(['probe', 0, 11, 0]);
    expect([progress.inflights.count, progress.emptyAppendDue(0)]).toEqual([0, true]);
  });

  it('keeps the greatest round that was answered', () => {
    const progress = replicating();
    progress.roundAcknowledged(4);
    progress.roundAcknowledged(2);
    expect(progress.roundAcked).toBe(4);
  });
});
