import { expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import type { IdentityParts } from '../../../src/registry/api/issuer/identity-types.ts';
import type { Programs } from '../../../src/registry/api/issuer/programs.ts';
import { Sightings } from '../../../src/registry/api/issuer/sightings.ts';

type Handler = (from: string, query: Uint8Array) => Promise<Uint8Array>;

/** Of a cluster with one member, whose log stays empty. */
function sightingsOfOne(): Sightings {
  let handler: Handler | undefined;
  const replica = {
    memberId: 'a',
    state: { table: () => ({ get: () => undefined }) },
    status: () => ({ peers: [] }),
    execute: async () => undefined,
    onQuery: (_topic: string, given: Handler) => (handler = given),
    request: async (_to: string, _topic: string, query: Uint8Array) => handler?.('a', query),
  };
  const clock = { wallMs: () => 1_000_000, monotonicMs: () => 0 };
  return new Sightings({ replica, clock } as unknown as IdentityParts, {} as Programs);
}

it('a member still reports callers when the reserve of policies gives it more services than the limit', async () => {
  const sightings = sightingsOfOne();
  const caller = { proof: 'plaintext', name: '10.0.0.1', timeMs: 0, rejected: false, beforeReport: false } as const;
  for (let i = 0; i <= apiLimits.policiesMax; i++) await sightings.note(`default/web-${i}`, [caller]);
  const { services, silentMembers } = await sightings.gather('');
  expect(silentMembers).toEqual([]);
  expect(services.size).toBe(apiLimits.policiesMax);
});
