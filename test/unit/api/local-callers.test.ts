import { expect, it } from 'vitest';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { LocalCallers } from '../../../src/registry/api/map/local-callers.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Driver } from '../../kit/support/state-machine/driver.ts';

it("accepts a caller's name if one of its groups may register that service", () => {
  const driver = new Driver();
  const state = () => driver.state;
  const ignored = { onRejected: () => undefined, onChanged: () => undefined, wallMs: () => 0 };
  const access = new Access({ permissions, state, administrators: ['group:shop'], alwaysEnforces: true, ...ignored });
  const callers = new LocalCallers({
    state,
    access,
    clock: new ManualClock(),
    quotas: new Quotas(),
    sessions: () => [],
  });
  const [target, name] = ['default/db', 'default/web'];
  const digest = { target, version: '', calls: 1, errors: 0, clientErrors: 0, totalUs: 1, slowestUs: 1 };
  callers.report(
    { name, intervalMs: 5_000, digests: [digest] },
    { actor: 'user:a', groups: ['group:shop'], origin: 'a' },
  );
  callers.addFollowers(() =>
    ['group:shop', 'group:sales'].map((group) => ({
      identity: 'user:b',
      groups: [group],
      origin: group,
      target,
      claim: name,
    })),
  );
  expect(Array.from(callers.arrows(), ({ caller, identity }) => caller || identity)).toEqual([name, name, 'user:b']);
});
