import { once } from 'node:events';
import { Client, credentials, Metadata, type ServerDuplexStream, status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { Access, type AccessDenial } from '../../../src/registry/auth/access.ts';
import type { RollcallError } from '../../../src/domain/errors.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { type CallContext, callerOfStream, openForCaller } from '../../../src/frontends/grpc/call-context.ts';
import type { GrpcService } from '../../../src/frontends/grpc/grpc-service.ts';
import { GrpcServer } from '../../../src/frontends/grpc/grpc-server.ts';
import { bytesService } from '../../../src/frontends/grpc/method-table.ts';
import { OpenStreams } from '../../../src/frontends/grpc/open-streams.ts';
import { callStatusOf } from '../../../src/frontends/grpc/status-errors.ts';
import { unaryHandler } from '../../../src/frontends/grpc/unary-call.ts';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { detailsOf, drainedStream, failureOf, RawClient, RecordingObserver } from '../../kit/doubles/grpc-harness.ts';
import { RegistryDriver } from '../../kit/doubles/registry-driver.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';

const say = 'shop.v1.Echo/Say';
const listen = 'shop.v1.Echo/Listen';
const same = (bytes: Buffer): Buffer => bytes;

/** A service of another package: repeats the name of a service, or greets and then leaves its stream open. */
function echoService(access: Access, context: CallContext): GrpcService {
  const streams = new OpenStreams(() => undefined);
  return {
    definition: bytesService('shop.v1.Echo', { Say: 'unary', Listen: 'bidi' }),
    implementation: {
      Say: unaryHandler(context, {
        name: say,
        run: async (service, caller) => {
          access.check(say, caller, () => [Buffer.from(service).toString()]);
          return service;
        },
        render: (service) => service,
      }),
      Listen: (call: ServerDuplexStream<Buffer, Buffer>) =>
        openForCaller(context, call, () => {
          const caller = callerOfStream(context, call);
          access.check(listen, caller);
          const stream = { caller, endWith: (error: RollcallError) => void call.emit('error', callStatusOf(error)) };
          streams.add(stream);
          call.on('cancelled', () => streams.remove(stream));
          call.write(Buffer.from('hello'));
        }),
    },
    permissions: { [say]: { on: 'each', verb: 'read' }, [listen]: { on: 'some', verb: 'read' } },
    streams: [streams],
  };
}

/** A member whose clients name themselves by their token. `web` may read `default/web`, and nobody may do more. */
function setUp(change: (service: GrpcService) => GrpcService = (service) => service) {
  const driver = new RegistryDriver();
  driver.raiseLevel(7);
  const apply = (command: AccessCommand): void => {
    driver.apply({ kind: 'change-table', table: accessTableName, command: encodeAccessCommand(command) });
  };
  const rules = [{ verbs: ['read'], kind: 'service', name: 'default/web' }] as const;
  apply({ kind: 'put-role', name: 'web', rules, identities: ['jwt:test:web'] });
  apply({ kind: 'enforce', enforcement: 'on' });
  const rejections: AccessDenial[] = [];
  const access = new Access({
    permissions,
    state: () => driver.state,
    administrators: [],
    wallMs: () => 1,
    onRejected: (rejection) => rejections.push(rejection),
    onChanged: () => undefined,
  });
  const observer = new RecordingObserver();
  const server = new GrpcServer({
    services: (context) => [change(echoService(access, context))],
    access,
    jwt: { verify: async (token) => ({ issuer: 'test', subject: token, expiresMs: 2 }) },
    clock: new SystemClock(),
    observer,
    onError: (error) => {
      throw error;
    },
    quotas: new Quotas(),
  });
  const connect = async (): Promise<RawClient> => {
    const port = await server.listen('127.0.0.1', 0);
    const client = new RawClient(new Client(`127.0.0.1:${port}`, credentials.createInsecure()));
    cleanUp(() => client.grpc.close());
    return client;
  };
  return { apply, connect, observer, refusals: rejections, server };
}

function tokenOf(name: string): Metadata {
  const metadata = new Metadata();
  metadata.set('authorization', `Bearer ${name}`);
  return metadata;
}

it('a service from another package enforces its declared permission', async () => {
  const { connect, observer, refusals, server } = setUp();
  const client = await connect();
  const ask = (service: string, name: string): Promise<Buffer> =>
    client.unary(`/${say}`, Buffer.from(service), { metadata: tokenOf(name) });
  expect(String(await ask('default/web', 'web'))).toBe('default/web');
  expect((await failureOf(ask('default/db', 'web'))).code).toBe(status.PERMISSION_DENIED);
  expect((await failureOf(ask('default/web', 'other'))).code).toBe(status.PERMISSION_DENIED);
  expect(refusals).toMatchObject([
    { method: say, actor: 'jwt:test:web', target: 'default/db' },
    { method: say, actor: 'jwt:test:other', target: 'default/web' },
  ]);
  expect(observer.calls.map(({ method, outcome }) => `${method} ${outcome}`)).toEqual([
    `${say} OK`,
    `${say} PERMISSION_DENIED`,
    `${say} PERMISSION_DENIED`,
  ]);
  await server.drain(0);
});

it.each(['the member stops', 'its caller loses the right to it'])('its stream ends when %s', async (cause) => {
  const { apply, connect, server } = setUp();
  const client = await connect();
  const stream = client.grpc.makeBidiStreamRequest(`/${listen}`, same, same, tokenOf('web'));
  const ended = drainedStream(stream);
  await once(stream, 'data');
  server.reviewStreams();
  const isStopping = cause === 'the member stops';
  if (!isStopping) {
    apply({ kind: 'delete-role', name: 'web' });
    server.reviewStreams();
  }
  const drained = isStopping ? server.drain(5_000) : undefined;
  const { error, messages } = await ended;
  expect(messages.map(String)).toEqual(['hello']);
  expect(error && detailsOf(error).errorInfo?.reason).toBe(isStopping ? 'NOT_SERVING' : 'RIGHTS_CHANGED');
  await (drained ?? server.drain(0));
});

it('a member does not start if a method declares no permission', () => {
  const forget = (service: GrpcService): GrpcService => ({ ...service, permissions: { [say]: { on: 'anybody' } } });
  expect(() => setUp(forget)).toThrow(`no permission is declared for the method ${listen}`);
});
