import { expect, it } from 'vitest';
import { knowAll, watchersBehind } from '../../../src/cli/drain/acknowledgement.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';
import { collectGarbage } from '../../kit/support/collect-garbage.ts';

it('looks at the watchers once more at the timeout', async () => {
  const net = new VirtualNetwork();
  const { clock } = net;
  const untilMs = clock.monotonicMs() + 4_990;
  const listWatchers = async () => ({ watchers: clock.monotonicMs() < untilMs ? [{}] : [], silentMembers: [] });
  const { signal } = new AbortController();
  const awaited = { namespace: '', service: 'web', revision: 9, timeoutMs: 5_000, signal, clock };
  const behind = await watchersBehind({ listWatchers } as unknown as RollcallClient, awaited, knowAll);
  expect(behind?.watchers).toEqual([]);
});

it('waiting for watchers times out, even if no member responds and garbage is collected', async () => {
  const client = {
    listWatchers: async () => {
      collectGarbage();
      throw new ClientError('UNAVAILABLE', 'UNREACHABLE', 'no connection');
    },
  } as unknown as RollcallClient;
  const { signal } = new AbortController();
  const awaited = { namespace: '', service: 'web', revision: 9, timeoutMs: 500, signal };
  expect(await watchersBehind(client, awaited, () => false)).toBeUndefined();
});
