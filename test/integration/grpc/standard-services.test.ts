import { status } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { grpc as standard } from '../../../src/gen/rollcall.js';
import { standardRequestBytesMax } from '../../../src/frontends/grpc/standard-requests.ts';
import { detailsOf, drainedStream, failureOf, Harness } from '../../kit/doubles/grpc-harness.ts';
import { until } from '../../kit/fixtures/waiting.ts';

let harness: Harness;
afterEach(() => harness.stop());

const statusOf = async (service: string): Promise<number> => {
  const request =
    service === '' ? Buffer.alloc(0) : Buffer.concat([Buffer.from([0x0a, service.length]), Buffer.from(service)]);
  const response = await harness.client().unary('/grpc.health.v1.Health/Check', request);
  return response[1] ?? 0;
};
const serving = 1;
const notServing = 2;

describe('grpc.health.v1.Health', () => {
  it('follows setServing, for the server and for the Registry', async () => {
    harness = await Harness.start();
    const services = ['', 'rollcall.v1.Registry'];
    for (const service of services) expect(await statusOf(service)).toBe(notServing);
    harness.server.setServing(true);
    for (const service of services) expect(await statusOf(service)).toBe(serving);
    harness.server.setServing(false);
    for (const service of services) expect(await statusOf(service)).toBe(notServing);
    expect((await failureOf(statusOf('other'))).code).toBe(status.NOT_FOUND);
  });

  it('notifies watchers of changes and of shutdown', async () => {
    harness = await Harness.start();
    harness.server.setServing(true);
    const same = (bytes: Buffer): Buffer => bytes;
    const { grpc } = harness.client();
    const stream = grpc.makeServerStreamRequest('/grpc.health.v1.Health/Watch', same, same, Buffer.alloc(0));
    const seen: (string | number | undefined)[] = [];
    stream.on('data', (message: Buffer) => seen.push(message[1]));
    stream.on('error', (error: { code: number }) => seen.push(`ended ${error.code}`));
    await until(() => seen.length === 1, 'the first state');
    harness.server.setServing(false);
    harness.server.setServing(false);
    harness.server.setServing(true);
    await until(() => seen.length === 3, 'two changes');
    await harness.server.drain(5_000);
    await until(() => seen.length === 5, 'the end');
    expect(seen).toEqual([serving, notServing, serving, notServing, `ended ${status.UNAVAILABLE}`]);
    harness = await Harness.start();
  });

  it('keeps a watch on an unknown service open, and lists the known services', async () => {
    harness = await Harness.start();
    const same = (bytes: Buffer): Buffer => bytes;
    const { grpc } = harness.client();
    const stream = grpc.makeServerStreamRequest('/grpc.health.v1.Health/Watch', same, same, Buffer.from('\n\x05other'));
    const seen: (string | number | undefined)[] = [];
    stream.on('data', (message: Buffer) => seen.push(message[1]));
    stream.on('error', (error: { code: number }) => seen.push(`ended ${error.code}`));
    const { HealthListResponse } = standard.health.v1;
    const list = async () =>
      HealthListResponse.decode(await harness.client().unary('/grpc.health.v1.Health/List', Buffer.alloc(0))).statuses;
    expect(await list()).toEqual({ '': { status: notServing }, 'rollcall.v1.Registry': { status: notServing } });
    harness.server.setServing(true);
    expect(await list()).toEqual({ '': { status: serving }, 'rollcall.v1.Registry': { status: serving } });
    await harness.server.drain(5_000);
    await until(() => seen.length === 2, 'the end');
    expect(seen).toEqual([3, `ended ${status.UNAVAILABLE}`]);
    harness = await Harness.start();
  });
});

describe('server reflection', () => {
  const root = protobuf.loadSync(
    join(import.meta.dirname, '../../../node_modules/@grpc/reflection/build/proto/grpc/reflection/v1/reflection.proto'),
  );
  const requestType = root.lookupType('grpc.reflection.v1.ServerReflectionRequest');
  const responseType = root.lookupType('grpc.reflection.v1.ServerReflectionResponse');

  async function ask(path: string, request: object): Promise<Record<string, never>> {
    const same = (bytes: Buffer): Buffer => bytes;
    const stream = harness.client().grpc.makeBidiStreamRequest(path, same, same);
    stream.write(Buffer.from(requestType.encode(requestType.fromObject(request)).finish()));
    stream.end();
    for await (const message of stream) {
      return responseType.toObject(responseType.decode(message as Buffer)) as Record<string, never>;
    }
    throw new Error('no answer');
  }

  it.each(['v1', 'v1alpha'])('lists the public services and gives their files (%s)', async (version) => {
    harness = await Harness.start();
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`;
    const listed = await ask(path, { listServices: '*' });
    expect(listed).toMatchObject({
      listServicesResponse: {
        service: ['Access', 'Cluster', 'Config', 'Registry', 'Identity', 'Traffic', 'Locks', 'Sources'].map((name) => ({
          name: `rollcall.v1.${name}`,
        })),
      },
    });
    const file = await ask(path, { fileContainingSymbol: 'rollcall.v1.Registry' });
    const bytes = (file as { fileDescriptorResponse?: { fileDescriptorProto: Buffer[] } }).fileDescriptorResponse
      ?.fileDescriptorProto[0];
    expect(bytes?.includes('InstanceSpec')).toBe(true);
    expect(await ask(path, { fileContainingSymbol: 'rollcall.v1.Nothing' })).toHaveProperty('errorResponse');
  });
});

describe('an invalid request to a standard service', () => {
  const health = ['/grpc.health.v1.Health/Check', '/grpc.health.v1.Health/Watch'];
  const reflection = ['v1', 'v1alpha'].map(
    (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
  );

  /** A request with one text: the service's name, or for reflection the symbol. */
  function named(field: number, textBytes: number): Buffer {
    return Buffer.concat([
      Buffer.from([field * 8 + 2, (textBytes % 128) + 128, textBytes >> 7]),
      Buffer.alloc(textBytes, 'a'),
    ]);
  }

  it.each([...health, ...reflection])('is INVALID_ARGUMENT: %s', async (path) => {
    harness = await Harness.start();
    const client = harness.client();
    const garbage = await failureOf(client.unary(path, Buffer.from([0xff, 0xff, 0xff, 1, 2])));
    expect(garbage.code).toBe(status.INVALID_ARGUMENT);
    expect(detailsOf(garbage).errorInfo?.reason).toBe('MALFORMED_MESSAGE');
    const field = health.includes(path) ? 1 : 4;
    const long = await failureOf(client.unary(path, named(field, standardRequestBytesMax - 2)));
    expect(long.code).toBe(status.INVALID_ARGUMENT);
    expect(detailsOf(long).badRequest?.fieldViolations[0]?.field).toBe('request');
    expect(harness.fatal).toEqual([]);
  });

  it('is still processed at exactly the size limit', async () => {
    harness = await Harness.start();
    const request = named(1, standardRequestBytesMax - 3);
    expect(request.length).toBe(standardRequestBytesMax);
    expect((await failureOf(harness.client().unary('/grpc.health.v1.Health/Check', request))).code).toBe(
      status.NOT_FOUND,
    );
  });

  it('ends a reflection stream after its earlier responses', async () => {
    harness = await Harness.start();
    const same = (bytes: Buffer): Buffer => bytes;
    const [path] = reflection;
    const stream = harness.client().grpc.makeBidiStreamRequest(path ?? '', same, same);
    const result = drainedStream(stream);
    stream.write(named(4, 200));
    stream.write(Buffer.from([0xff]));
    stream.write(named(4, 200));
    stream.end();
    const { messages, error } = await result;
    expect([messages.length, error?.code]).toEqual([1, status.INVALID_ARGUMENT]);
  });
});
