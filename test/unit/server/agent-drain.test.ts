import { expect, it } from 'vitest';
import type { Page } from '../../../src/daemon/http/routes.ts';
import { agentHeaders } from '../../../src/frontends/consul/agent-protocol.ts';
import { AgentDrain } from '../../../src/server/listeners/agent-drain.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('a stopping member completes the writes of agents, and sends further requests elsewhere', async () => {
  const agents = new AgentDrain();
  const page = { status: 200, contentType: '', body: '' };
  const write = { method: 'PUT', headers: { [agentHeaders.node]: 'one' } };
  let complete = (_: Page): void => undefined;
  void agents.serve(write, () => new Promise((resolve) => (complete = resolve)));
  void agents.serve({ ...write, method: 'GET' }, () => new Promise(() => undefined));
  let isDrained = false;
  const drained = agents.drain(new ManualClock(), 1_000).then(() => (isDrained = true));
  expect(await agents.serve(write, async () => page)).toMatchObject({
    headers: { [agentHeaders.reason]: 'NOT_SERVING' },
  });
  expect(await agents.serve({ ...write, headers: {} }, async () => page)).toBe(page);
  expect(isDrained).toBe(false);
  complete(page);
  await drained;
});
