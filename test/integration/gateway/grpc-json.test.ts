import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { typesOfFiles } from '../../../src/gateway/grpc/proto-files.ts';
import { TestGateway } from '../../kit/support/gateway/gateway-harness.ts';
import { ShopService, writeProto } from './shop-service.ts';

interface Shop {
  readonly service: ShopService;
  readonly gateway: TestGateway;
  readonly post: (path: string, body: unknown, headers?: Record<string, string>) => Promise<Response>;
}

async function shop(reflection?: readonly string[], timeoutMs?: number): Promise<Shop> {
  const service = await ShopService.start(reflection);
  const gateway = await TestGateway.start({ ports: [service.port], protocol: 'grpc', timeoutMs });
  const post: Shop['post'] = (path, body, headers = {}) =>
    fetch(`http://127.0.0.1:${gateway.port}/greeter/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    });
  return { service, gateway, post };
}

const order = {
  orderId: '9007199254740993',
  lines: [{ itemName: 'tea', count: 2 }],
  byName: { tea: { itemName: 'tea' } },
  total: { units: '5', currencyCode: 'EUR' },
  colour: 'COLOUR_RED',
  dueTime: '2026-01-02T03:04:05Z',
  rawData: 'AP8=',
  cardNumber: '1',
};

describe('JSON to gRPC transcoding', () => {
  it.each([['v1'], ['v1alpha']])('uses canonical JSON with server reflection %s', async (version) => {
    const { post, service } = await shop([version]);
    const response = await post('shop.v1.Orders/Echo', order, { 'x-own': '1', authorization: 'Bearer own' });
    expect([response.status, await response.json()]).toEqual([200, order]);
    expect(service.last.getMap()).toMatchObject({ 'x-own': '1', authorization: 'Bearer own' });
    // Also accepts the proto field name and a numeric value.
    const other = await post('shop.v1.Orders/Echo', '{"order_id": 9007199254740993}');
    expect(await other.json()).toEqual({ orderId: order.orderId });
  });

  it('uses proto files for a service without server reflection', async () => {
    const service = await ShopService.start([]);
    const folder = writeProto();
    mkdirSync(join(folder, 'v1'));
    renameSync(join(folder, 'shop.proto'), join(folder, 'v1/shop.proto'));
    const types = typesOfFiles([join(folder, 'v1/shop.proto')]);
    const gateway = await TestGateway.start({ ports: [service.port], protocol: 'grpc', types });
    const response = await fetch(`http://127.0.0.1:${gateway.port}/greeter/shop.v1.Orders/Echo`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(order),
    });
    expect([response.status, await response.json()]).toEqual([200, order]);
  });

  it('rejects an invalid body with the reason', async () => {
    const { post } = await shop();
    const mistakes: Readonly<Record<string, string>> = {
      'shop.common.Colour': '{"colour": "COLOUR_PINK"}',
      orderID: '{"orderID": 1}',
      count: '{"lines": [{"count": -1}]}',
      JSON: '{"lines": [',
    };
    for (const [part, body] of Object.entries(mistakes)) {
      const response = await post('shop.v1.Orders/Echo', body);
      expect(response.status).toBe(400);
      expect(await response.json()).toMatchObject({ detail: expect.stringContaining(part) });
    }
  });

  it("returns a failure's status, message and details as problem details", async () => {
    const { gateway, post } = await shop();
    const response = await post('shop.v1.Orders/Fail', {});
    expect(response.headers.get('content-type')).toBe('application/problem+json');
    expect(await response.json()).toEqual({
      title: 'Bad Request',
      status: 400,
      detail: 'zu früh',
      grpcStatus: 'FAILED_PRECONDITION',
      details: [
        { '@type': 'type.googleapis.com/google.rpc.ErrorInfo', reason: 'LATE', metadata: { a: 'b' } },
        { '@type': 'type.googleapis.com/google.rpc.RetryInfo', retryDelay: '3s' },
        { '@type': 'type.googleapis.com/shop.common.Money', units: '5' },
        { '@type': 'type.googleapis.com/other.Type', value: 'AQID' },
      ],
    });
    await expect.poll(() => gateway.reports).toMatchObject([{ service: 'greeter', status: 400, problem: 'zu früh' }]);
  });

  it('streams JSON Lines, and aborts the response if the call fails', async () => {
    const { post } = await shop();
    const response = await post('shop.v1.Orders/List', { to: 2 });
    expect([response.headers.get('content-type'), await response.text()]).toEqual([
      'application/jsonl',
      '{"itemName":"0"}\n{"itemName":"1"}\n',
    ]);
    const failing = await post('shop.v1.Orders/List', { to: 3 });
    let text = '';
    const read = async (): Promise<void> => {
      for await (const part of failing.body ?? []) text += Buffer.from(part as Uint8Array).toString();
    };
    await expect(read()).rejects.toThrow('terminated');
    expect(text).toBe(
      '{"itemName":"0"}\n{"itemName":"1"}\n{"itemName":"2"}\n' +
        '{"problem":{"status":500,"detail":"no more","grpcStatus":"DATA_LOSS"}}\n',
    );
  });

  it('rejects unsupported requests with advice', async () => {
    const { gateway, post } = await shop(undefined, 300);
    const rejection = async (response: Response): Promise<unknown[]> => [
      response.status,
      ((await response.json()) as { readonly detail: string }).detail,
    ];
    const path = '/greeter/package.Service/Method';
    expect(await rejection(await post('orders', {}))).toEqual([404, expect.stringContaining(path)]);
    expect(await rejection(await fetch(`http://127.0.0.1:${gateway.port}/greeter/a.B/C`))).toEqual([
      405,
      expect.stringContaining(path),
    ]);
    expect(await rejection(await post('shop.v1.Orders/Echo', 'a=b', { 'content-type': 'text/plain' }))).toEqual([
      415,
      expect.stringContaining('content-type: application/json'),
    ]);
    expect(await rejection(await post('shop.v1.Orders/Send', {}))).toEqual([501, expect.stringContaining('over gRPC')]);
    expect(await rejection(await post('shop.v1.Orders/Gone', {}))).toEqual([404, 'shop.v1.Orders has no method Gone']);
    expect(await rejection(await post('shop.v1.Shops/List', {}))).toEqual([
      404,
      expect.stringContaining('shop.v1.Shops'),
    ]);
    expect(await rejection(await post('shop.v1.Orders/Hang', {}))).toEqual([
      504,
      'no response from greeter within 300 ms',
    ]);
    const silent = await shop([]);
    expect(await rejection(await silent.post('shop.v1.Orders/Echo', {}))).toEqual([
      501,
      expect.stringContaining('server reflection'),
    ]);
  });

  it('caches reflection results until the instances change', async () => {
    const { gateway, post, service } = await shop();
    await post('shop.v1.Orders/Echo', {});
    const { reflected } = service;
    await Promise.all([post('shop.v1.Orders/Echo', {}), post('shop.v1.Orders/Gone', {})]);
    expect(service.reflected).toBe(reflected);
    gateway.calls.update();
    await post('shop.v1.Orders/Echo', {});
    expect(service.reflected).toBe(2 * reflected);
  });
});
