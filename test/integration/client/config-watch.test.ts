import { expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { FakeMember, v1 } from '../../kit/doubles/fake-member.ts';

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
  const client = new RollcallClient({ servers: member.address });
  try {
    const watch = client.config.watch();
    expect((await watch.next()).value).toMatchObject({ revision: 0, changed: [] });
    expect((await watch.next()).value).toMatchObject({ revision: 1, changed: [{ key: 'a' }] });
    expect(member.seen).toHaveLength(3);
  } finally {
    client.close();
    member.kill();
  }
});
