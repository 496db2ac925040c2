import { describe, expect, it } from 'vitest';
import { grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import { Harness } from '../../kit/doubles/grpc-harness.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

describe('more lease keepers than a connection has streams', () => {
  it('are all served without blocking other calls', async () => {
    const harness = await Harness.start();
    cleanUp(() => harness.stop());
    const client = newClient({ servers: `127.0.0.1:${harness.port}`, callTimeoutMs: 5_000 });
    const keepers = grpcLimits.streamsPerConnectionMax + 2;
    // The registry of the harness renews these. A keeper that has lost its lease closes its stream.
    for (let i = 0; i < keepers; i++) client.keepAlive({ leaseIds: [110 * i + 1] });
    await until(() => harness.observer.streams.KeepAlive === keepers, 'all streams are open');
    expect((await client.status()).memberId).toBe('a');
  });
});
