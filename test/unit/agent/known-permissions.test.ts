import { expect, it } from 'vitest';
import { agentLimits } from '../../../src/agent/limits.ts';
import { KnownPermissions } from '../../../src/agent/members/known-permissions.ts';
import type { MemberPool } from '../../../src/agent/members/member-pool.ts';
import type { MemberRequest, MemberResponse } from '../../../src/agent/members/transport.ts';
import type { Clock } from '../../../src/base/clock.ts';

const body = Buffer.from(JSON.stringify({ Revision: 1, Read: ['web'], Register: ['web'] }));

async function send({ token }: MemberRequest): Promise<MemberResponse> {
  return { status: token?.startsWith('valid') ? 200 : 403, headers: { 'x-consul-knownleader': 'true' }, body };
}

it('drops invalid tokens before the least recently used valid one', async () => {
  const members = { send, onResponse: () => undefined } as unknown as MemberPool;
  const clock = { wallMs: () => 0, monotonicMs: () => 0 } as Clock;
  const permissions = new KnownPermissions(members, clock, [], () => undefined);
  const fill = async (prefix: string): Promise<void> => {
    for (let i = 0; i < agentLimits.knownTokensMax; i++) await permissions.fetch(`${prefix}-${i}`);
    expect(permissions.saved()).toHaveLength(agentLimits.knownTokensMax);
  };
  await permissions.fetch('valid');
  await fill('invalid');
  expect(permissions.allowed('valid', 'register')('web')).toBe(true);
  await fill('valid');
  expect(permissions.allowed('valid', 'register')('web')).toBe(false);
});
