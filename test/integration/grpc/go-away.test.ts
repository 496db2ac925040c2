import { once } from 'node:events';
import { Client, type ClientDuplexStream, credentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { type CallContext, callerOfStream } from '../../../src/frontends/grpc/call-context.ts';
import { wireNames } from '../../../src/frontends/grpc/client-wire.ts';
import { GrpcServer } from '../../../src/frontends/grpc/grpc-server.ts';
import type { GrpcService } from '../../../src/frontends/grpc/grpc-service.ts';
import { bytesService } from '../../../src/frontends/grpc/method-table.ts';
import { RecordingObserver } from '../../kit/doubles/grpc-harness.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

/** Responds to each message with the caller's address and port. */
function originService(context: CallContext): GrpcService {
  const handle = (call: ServerDuplexStream<Buffer, Buffer>): void => {
    const { origin } = callerOfStream(context, call);
    call.on('data', (bytes: Buffer) => {
      if (bytes.toString() === 'leave') context.goAway?.(origin);
      call.write(Buffer.from(origin));
    });
  };
  return { definition: bytesService('a.B', { C: 'bidi' }), implementation: { C: handle }, permissions: 'anybody' };
}

async function originOf(stream: ClientDuplexStream<string, string>, text = 'stay'): Promise<unknown> {
  stream.write(text);
  return (await once(stream, 'data'))[0];
}

it.each(wireNames)(
  'with the wire %s, sending a client away spares the other streams of its connection',
  async (wire) => {
    const server = new GrpcServer({
      services: (context) => [originService(context)],
      clock: new SystemClock(),
      observer: new RecordingObserver(),
      onError: (error) => expect.fail(String(error)),
      wire,
      access: permissiveAccess(),
      quotas: new Quotas(),
    });
    const client = new Client(`127.0.0.1:${await server.listen('127.0.0.1', 0)}`, credentials.createInsecure());
    onTestFinished(async () => {
      client.close();
      await server.drain(0);
    });
    const open = (): ClientDuplexStream<string, string> =>
      client.makeBidiStreamRequest('/a.B/C', (text: string) => Buffer.from(text), String).on('error', () => undefined);
    const other = open();
    const origin = await originOf(other);
    expect(await originOf(open(), 'leave')).toBe(origin);
    await expect.poll(() => originOf(open())).not.toBe(origin);
    expect(await originOf(other)).toBe(origin);
  },
);
