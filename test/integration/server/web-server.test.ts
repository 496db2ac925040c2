import { expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { parseNetwork } from '../../../src/daemon/net/targets.ts';
import { AgentDrain } from '../../../src/server/listeners/agent-drain.ts';
import { webServer } from '../../../src/server/listeners/web-server.ts';
import { openMember } from '../../../src/testkit/open-member.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

it.each([
  ['127.0.0.0/8', /^10\.1\.2\.3:0$/],
  ['10.9.0.0/16', /^127\.0\.0\.1:[1-9]\d*$/],
])('a login has the forwarded address only if its proxy is trusted: %s', async (network, origin) => {
  const [clock, scratch, onError] = [new SystemClock(), new Scratch(), vi.fn<(error: unknown) => void>()];
  const place = { dataDirectory: scratch.path, clientAddress: '127.0.0.1:1' };
  const member = await openMember({ ...place, clock, onLeading: () => undefined, onFatal: onError });
  const run = vi.spyOn(member.calls, 'run').mockResolvedValue(new Uint8Array());
  const server = webServer({
    member,
    clock,
    onError,
    agents: new AgentDrain(),
    clusterName: 'dc1',
    isOwnName: () => true,
    jwt: undefined,
    resolveDns: async () => undefined,
    tls: undefined,
    trustedProxies: [must(parseNetwork(network), 'a network')],
    version: 'test',
  });
  onTestFinished(async () => {
    await server.stop(1_000);
    await member.stop(10_000);
    scratch.remove();
  });
  const port = await server.start('127.0.0.1', 0);
  const response = await fetch(`http://127.0.0.1:${port}/api/v1/access/finish-login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'x-forwarded-for': '10.1.2.3' },
    body: '{}',
  });
  expect([response.status, await response.json()]).toEqual([200, expect.anything()]);
  expect(run.mock.lastCall?.[2].origin).toMatch(origin);
  expect(onError).not.toHaveBeenCalled();
});
