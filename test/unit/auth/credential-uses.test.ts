import { expect, it } from 'vitest';
import { CredentialUses, credentialUsesMax } from '../../../src/registry/auth/credential-uses.ts';

it('forgets the least recently used credentials beyond its limit', () => {
  const uses = new CredentialUses();
  const use = (i: number): void => uses.note({ actor: 'token:a', tokenHash: String(i) }, () => i);
  for (let i = 1; i <= credentialUsesMax; i++) use(i);
  expect(uses.all).toHaveLength(credentialUsesMax);
  use(credentialUsesMax + 1);
  expect(uses.all.length).toBeLessThanOrEqual(credentialUsesMax);
  expect([uses.usedMs('1'), uses.usedMs(String(credentialUsesMax + 1))]).toEqual([0, credentialUsesMax + 1]);
});
