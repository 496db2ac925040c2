import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { BackupPart } from '../../../src/core/replica/types.ts';
import { detailsOf, drainedStream, Harness } from '../../kit/doubles/grpc-harness.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';

const { BackupRequest, BackupResponse } = rollcall.v1;
const partBytes = 256 * 1024;

let harness: Harness;

beforeEach(async () => {
  harness = await Harness.start();
});

afterEach(() => harness.stop());

/** On the wire, a server stream looks the same to a bidirectional client. */
function opened() {
  const same = (bytes: Buffer): Buffer => bytes;
  const stream = harness.client().grpc.makeBidiStreamRequest('/rollcall.v1.Cluster/Backup', same, same);
  stream.write(Buffer.from(BackupRequest.encode({}).finish()));
  stream.end();
  return stream;
}

it('a backup is streamed in parts, starting with the expected size', async () => {
  harness.backup = async function* () {
    yield { expectedBytes: 3, data: Buffer.from('ab') };
    yield { expectedBytes: 0, data: Buffer.from('c') };
  };
  const { error, messages } = await drainedStream(opened());
  expect(error).toBeUndefined();
  const parts = messages.map((bytes) => BackupResponse.decode(bytes));
  expect(parts.map(({ data, expectedBytes }) => [expectedBytes, String(data)])).toEqual([
    [3, 'ab'],
    [0, 'c'],
  ]);
  await until(() => harness.observer.calls.length > 0, 'the record of the call');
  expect(harness.observer.calls).toMatchObject([{ method: 'Backup', outcome: 'OK' }]);
});

it('a backup that fails in the middle ends with the error', async () => {
  harness.backup = async function* () {
    yield { expectedBytes: 3, data: Buffer.from('ab') };
    throw new RollcallError('MEMBER_FENCED', 'this member is fenced');
  };
  const { error, messages } = await drainedStream(opened());
  expect(messages).toHaveLength(1);
  expect(error?.code).toBe(status.UNAVAILABLE);
  expect(error === undefined ? '' : detailsOf(error).errorInfo?.reason).toBe('MEMBER_FENCED');
});

it('parts are produced only as the client reads, and stop when it disconnects', async () => {
  let made = 0;
  let isClosed = false;
  const part: BackupPart = { expectedBytes: 0, data: Buffer.alloc(partBytes) };
  harness.backup = async function* () {
    try {
      for (; made < 1_000; made++) yield part;
    } finally {
      isClosed = true;
    }
  };
  const stream = opened();
  stream.on('error', () => undefined);
  stream.on('data', () => stream.pause());
  await until(() => made > 0, 'the first part');
  let before = -1;
  // Production stops once the buffers are full.
  while (made !== before) {
    before = made;
    await sleep(100);
  }
  expect(made).toBeLessThan(100);
  stream.cancel();
  await until(() => isClosed, 'the end of the backup');
  expect(made).toBeLessThan(100);
});
