import { expect, it } from 'vitest';
import { FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

it('yields an empty snapshot only once across reconnects', async () => {
  // Each stream sends one response and ends.
  const member = await FakeMember.start({
    unary: (_method, _request, n) => {
      const kind = v1.ConfigBatchKind.CONFIG_BATCH_KIND_SNAPSHOT;
      const entries = n < 2 ? [] : [{ key: 'a', version: 1 }];
      const header = { clusterId: 'c'.repeat(32), memberId: 'a' };
      return v1.WatchConfigResponse.encode({ kind, header, toRevision: entries.length, entries });
    },
  });
  const watch = newClient({ servers: member.address }).config.watch();
  expect((await watch.next()).value).toMatchObject({ revision: 0, changed: [] });
  expect((await watch.next()).value).toMatchObject({ revision: 1, changed: [{ key: 'a' }] });
  expect(member.seen).toHaveLength(3);
});
