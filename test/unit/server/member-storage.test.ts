import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { votersOnly } from '../../../src/core/raft/membership.ts';
import { openMemberStorage } from '../../../src/server/storage/member-storage.ts';
import type { MembershipRecord } from '../../../src/core/storage/log/entry-log.ts';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { MemoryStateEngine } from '../../kit/fakes/memory-state-engine.ts';

function membership(directoryIdOfB: string): MembershipRecord {
  return votersOnly([
    { id: 'a', peerAddress: 'a:1', directoryId: 'a'.repeat(32) },
    { id: 'b', peerAddress: 'b:1', directoryId: directoryIdOfB.repeat(32) },
  ]);
}

describe('openMemberStorage', () => {
  it('records the current bootstrap members, even if an earlier attempt left a log', async () => {
    const clock = new ManualClock();
    const disk = new MemoryDisk();
    const engine = new MemoryStateEngine({ disk, clock, crashable: true });
    const storage = await openMemberStorage({ clock, disk, engine, segmentBytes: 64 * 1024 });
    for (const directoryId of ['b', 'b', 'c']) {
      await storage.create(membership(directoryId));
      const onFailure = (error: unknown): never => {
        throw error;
      };
      const state = { index: 0, prefixHash: '', isLost: false, installed: undefined };
      const { log, recovered } = await storage.openLog({ state, mayRepair: () => false, onFailure });
      expect(recovered.membership).toEqual(membership(directoryId));
      expect(recovered.entries).toEqual([]);
      await log.close();
    }
  });

  it('uses the read-ahead log once, and rereads on the next open', async () => {
    const clock = new ManualClock();
    const disk = new MemoryDisk();
    const engine = new MemoryStateEngine({ disk, clock, crashable: true });
    const storage = await openMemberStorage({ clock, disk, engine, segmentBytes: 64 * 1024 });
    const state = { index: 0, prefixHash: '', isLost: false, installed: undefined };
    const opening = { state, mayRepair: () => false, onFailure: () => undefined };
    // There is no log yet, which `openLog` deals with.
    await storage.readAhead();
    await storage.create(membership('b'));
    await storage.readAhead();
    const first = await storage.openLog(opening);
    await first.log.restart(first.recovered.base, membership('c'));
    await first.log.close();
    const second = await storage.openLog(opening);
    await second.log.close();
    expect([first.recovered.membership, second.recovered.membership]).toEqual([membership('b'), membership('c')]);
  });
});
