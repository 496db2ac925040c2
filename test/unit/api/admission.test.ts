import { describe, expect, it } from 'vitest';
import { Admission, type CallKind } from '../../../src/registry/api/admission.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';

const somebody = { actor: 'anonymous' };

/** Starts calls that never end until one is rejected; returns how many were admitted. */
function fill(admission: Admission, kind: CallKind, caller: { readonly actor: string }): number {
  for (let taken = 0; ; taken++) {
    const before = admission.callsInFlight;
    admission.run(kind, caller, () => new Promise(() => undefined)).catch(() => undefined);
    if (admission.callsInFlight === before) return taken;
  }
}

describe('concurrent calls on a member', () => {
  it('are rejected in order: reads first, then writes, renewals last', () => {
    const admission = new Admission({ callsMax: 100 });
    expect(fill(admission, 'read', somebody)).toBe(100);
    expect(fill(admission, 'write', somebody)).toBe(11);
    expect(fill(admission, 'read', somebody)).toBe(0);
    expect(fill(admission, 'renewal', somebody)).toBe(14);
    expect(admission.callsInFlight).toBe(125);
  });

  it('are limited per identity, to leave capacity for others', async () => {
    const admission = new Admission({ callsMax: 100 });
    const web = { actor: 'cert:web' };
    expect(fill(admission, 'read', web)).toBe(50);
    const refused = admission.run('read', web, async () => 1);
    await expect(refused).rejects.toThrow('this member already handles 50 calls of cert:web, the maximum');
    expect(await admission.run('read', { actor: 'cert:db' }, async () => 2)).toBe(2);
    expect(fill(admission, 'read', somebody)).toBe(50);
    const { callsPerIdentityMax } = apiLimits;
    expect(fill(new Admission({ callsPerIdentityMax }), 'read', web)).toBe(callsPerIdentityMax);
  });
});
