import { describe, expect, it } from 'vitest';
import { Admission, type CallKind } from '../../../src/registry/api/admission.ts';
import { apiBounds } from '../../../src/base/limits/bounds.ts';

const somebody = { actor: 'anonymous' };

/** Calls that never end, until one is refused; returns how many were taken. */
function fill(admission: Admission, kind: CallKind, caller: { readonly actor: string }): number {
  for (let taken = 0; ; taken++) {
    const before = admission.callsInFlight;
    admission.run(kind, caller, () => new Promise(() => undefined)).catch(() => undefined);
    if (admission.callsInFlight === before) return taken;
  }
}

describe('the calls that a member handles at once', () => {
  it('are refused in order: reads first, then writes, renewals last', () => {
    const admission = new Admission({ callsMax: 100 });
    expect(fill(admission, 'read', somebody)).toBe(100);
    expect(fill(admission, 'write', somebody)).toBe(11);
    expect(fill(admission, 'read', somebody)).toBe(0);
    expect(fill(admission, 'renewal', somebody)).toBe(14);
    expect(admission.callsInFlight).toBe(125);
  });

  it('of one identity leave room for others', async () => {
    const admission = new Admission({ callsMax: 100 });
    const web = { actor: 'cert:web' };
    expect(fill(admission, 'read', web)).toBe(50);
    const refused = admission.run('read', web, async () => 1);
    await expect(refused).rejects.toThrow('this member already handles 50 calls of cert:web, the maximum');
    expect(await admission.run('read', { actor: 'cert:db' }, async () => 2)).toBe(2);
    expect(fill(admission, 'read', somebody)).toBe(50);
    const { callsPerIdentityMax } = apiBounds;
    expect(fill(new Admission({ callsPerIdentityMax }), 'read', web)).toBe(callsPerIdentityMax);
  });
});
