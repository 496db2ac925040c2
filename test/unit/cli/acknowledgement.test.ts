import { expect, it } from 'vitest';
import { watchersBehind } from '../../../src/cli/registry/acknowledgement.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { collectGarbage } from '../../kit/support/collect-garbage.ts';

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
