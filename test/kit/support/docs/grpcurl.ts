import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { expect } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { root } from '../../project/project.ts';

const same = (value: Buffer): Buffer => value;

/**
 * Does what `grpcurl -plaintext` does with a line, by the proto files: sends the JSON, whose fields must all be known,
 * and waits for an answer. `describe` must find something.
 */
export async function expectGrpcurl(line: string): Promise<void> {
  const files = new protobuf.Root();
  files.resolvePath = (_, target) => join(root, 'proto', target);
  files.loadSync(['rollcall/v1/registry.proto', 'rollcall/v1/traffic.proto', 'rollcall/v1/cluster.proto'], {
    keepCase: true,
  });
  const [, described] = /^grpcurl -plaintext \S+ describe (\S+)$/.exec(line) ?? [];
  if (described !== undefined) {
    expect(files.lookup(described)).not.toBeNull();
    return;
  }
  const [, json = '', address = '', service = '', method = ''] =
    /^grpcurl -plaintext -d '(.*)' (\S+) ([\w.]+)\/(\w+)$/.exec(line) ?? [];
  const request = files.lookupType(must(files.lookupService(service).methods[method], line).requestType);
  const message = request.fromObject(JSON.parse(json) as Record<string, unknown>);
  expect(request.toObject(message, { enums: String, longs: Number })).toEqual(JSON.parse(json));

  const client = new Client(address, credentials.createInsecure());
  try {
    const call = client.makeBidiStreamRequest(`/${service}/${method}`, same, same, { deadline: Date.now() + 20_000 });
    call.end(Buffer.from(request.encode(message).finish()));
    const responses: unknown[] = [];
    for await (const response of call) responses.push(response);
    expect(responses).not.toEqual([]);
  } finally {
    client.close();
  }
}
