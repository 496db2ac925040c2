import { Client, type ClientDuplexStream, credentials } from '@grpc/grpc-js';
import { afterEach, expect, it } from 'vitest';
import { WireReader } from '../../../src/base/encoding/wire-reader.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';

// A time in nanoseconds, and the largest uint64.
const ids = [1_700_000_000_123_456_789n, 2n ** 64n - 1n];

type Stream = ClientDuplexStream<Buffer, Buffer>;
const same = (bytes: Buffer): Buffer => bytes;
const writer = new WireWriter();
const client = new Client((await startCluster()).servers, credentials.createInsecure());
cleanUp(() => client.close());
let stream: Stream | undefined;
afterEach(() => stream?.cancel());

/** Resolves with the messages that come, one after the other. */
function open(method: 'Session' | 'Watch'): AsyncIterator<Buffer> {
  stream = client.makeBidiStreamRequest(`/rollcall.v1.Registry/${method}`, same, same);
  return stream[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
}

const send = (): unknown => stream?.write(Buffer.from(writer.finish()));

/** The first field of the message, or of the one within it that has the number `inner`. */
function firstOf(message: Buffer, inner?: number): number | bigint {
  let reader = new WireReader(message);
  reader.next();
  if (inner !== undefined) {
    expect(reader.field).toBe(inner);
    reader = reader.message();
    reader.next();
  }
  expect(reader.field).toBe(1);
  return reader.uint64();
}

it.each(ids)('a session echoes ping_id %s exactly', async (id) => {
  const responses = open('Session');
  writer.beginMessage(1).uint(2, 60_000).endMessage();
  send();
  await responses.next();
  writer.beginMessage(3).uint64(1, id).endMessage();
  send();
  expect(firstOf((await responses.next()).value as Buffer, 3)).toBe(id);
});

it.each(ids)('a watch echoes watch_id %s, and can be cancelled by it', async (id) => {
  const responses = open('Watch');
  writer.beginMessage(1).uint64(1, id).string(3, 'wide-ids').endMessage();
  send();
  expect(firstOf((await responses.next()).value as Buffer)).toBe(id);
  writer.beginMessage(2).uint64(1, id).endMessage();
  send();
  stream?.end();
  expect(firstOf((await responses.next()).value as Buffer)).toBe(id);
  expect((await responses.next()).done).toBe(true);
});
