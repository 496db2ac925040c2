import { status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { wireNames } from '../../../src/frontends/grpc/client-wire.ts';
import { GrpcServer } from '../../../src/frontends/grpc/grpc-server.ts';
import { bytesService } from '../../../src/frontends/grpc/method-table.ts';
import { unaryHandler } from '../../../src/frontends/grpc/unary-call.ts';
import { RecordingObserver } from '../../kit/doubles/grpc-harness.ts';
import { SmallQuotas } from '../../kit/doubles/small-quotas.ts';
import { GrpcCalls } from '../../kit/processes/grpc-calls.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

describe.each(wireNames)('responses over the wire %s', (wire) => {
  async function serve() {
    const quotas = new SmallQuotas(1_000_000);
    const onError = vi.fn<(...values: unknown[]) => void>();
    const method = {
      name: 'test.Sizes/Get',
      run: async (bytes: Uint8Array) => Number(String(bytes)),
      render: (size: number) => new WireWriter().varint(size).raw(new Uint8Array(size)).finish(),
    } as const;
    const definition = bytesService('test.Sizes', { Get: 'unary' });
    const server = new GrpcServer({
      services: (context) => [
        { definition, implementation: { Get: unaryHandler(context, method) }, permissions: 'anybody' },
      ],
      clock: new SystemClock(),
      observer: new RecordingObserver(),
      onError,
      quotas,
      wire,
      access: permissiveAccess(),
    });
    const port = await server.listen('127.0.0.1', 0);
    const calls = new GrpcCalls();
    onTestFinished(() => {
      calls.close();
      return server.drain(0);
    });
    const get = (size: number) => calls.call(`127.0.0.1:${port}`, `/${method.name}`, Buffer.from(`${size}`), 60_000);
    return { get, onError, used: () => quotas.all.get('grpc_response_bytes')?.used };
  }

  it('fail only their call if they cannot be encoded', async () => {
    const { get, onError } = await serve();
    await expect(get(NaN)).rejects.toMatchObject({ code: status.INTERNAL });
    expect(onError.mock.calls).toMatchObject([[{ message: 'varint of NaN' }]]);
    expect(await get(1)).toHaveLength(2);
  });

  it('count against the quota until they are sent', async () => {
    const { get, used } = await serve();
    await expect(get(1_000_000)).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    expect(await get(900_000)).toHaveLength(900_003);
    await expect.poll(used).toBe(0);
  });
});
