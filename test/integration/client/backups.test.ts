import { expect, it } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import type { BackupPart } from '../../../src/client/types.ts';
import { FakeMember, type FakeRejection, statusOf, type Stream, v1 } from '../../kit/doubles/fake-member.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

let members: FakeMember[] = [];

async function setUp(...behaviours: readonly ((stream: Stream) => void)[]): Promise<RollcallClient> {
  members = await Promise.all(behaviours.map((backup) => FakeMember.start({ backup })));
  const servers = members.map(({ address }) => address);
  return newClient({ servers, spread: false, callTimeoutMs: 60_000 });
}

const part = (data: string, expectedBytes = 0): Buffer =>
  Buffer.from(v1.BackupResponse.encode({ data: Buffer.from(data), expectedBytes }).finish());

const reject =
  (rejection: FakeRejection, ...parts: readonly Buffer[]) =>
  (stream: Stream): void => {
    for (const each of parts) stream.write(each);
    stream.emit('error', statusOf(rejection));
  };

const serve =
  (...parts: readonly Buffer[]) =>
  (stream: Stream): void => {
    for (const each of parts) stream.write(each);
    stream.end();
  };

/** The parts, and the error that ended them. */
async function read(parts: AsyncIterable<BackupPart>): Promise<{ texts: string[]; error: ClientError | undefined }> {
  const texts: string[] = [];
  try {
    for await (const { data, expectedBytes } of parts) texts.push(`${expectedBytes} ${Buffer.from(data).toString()}`);
    return { texts, error: undefined };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { texts, error };
  }
}

it('reads all parts, including those that arrive after the status', async () => {
  const many = Array.from({ length: 100 }, (_, i) => part(String(i)));
  const client = await setUp(serve(part('head', 9), ...many));
  const { error, texts } = await read(client.cluster.backup());
  expect(error).toBeUndefined();
  expect(texts).toEqual(['9 head', ...many.map((_, i) => `0 ${i}`)]);
});

it('tries the next member if one is busy or not serving, and fails if all are', async () => {
  const busy = { reason: 'OVERLOADED', retryAfterMs: 600_000 } as const;
  const client = await setUp(reject(busy), reject({ reason: 'NOT_SERVING', retryAfterMs: 50 }), serve(part('a')));
  expect(await read(client.cluster.backup())).toEqual({ texts: ['0 a'], error: undefined });
  const without = await setUp(reject(busy), reject(busy));
  const { error } = await read(without.cluster.backup());
  expect(error).toMatchObject({ reason: 'OVERLOADED', code: 'RESOURCE_EXHAUSTED' });
});

it('reports an error after the first part without retrying', async () => {
  const client = await setUp(reject({ reason: 'MEMBER_FENCED' }, part('a', 5)), serve(part('b')));
  const { error, texts } = await read(client.cluster.backup());
  expect(texts).toEqual(['5 a']);
  expect(error?.reason).toBe('MEMBER_FENCED');
});

it('closes its stream on abort or when the client closes', async () => {
  const hang = (stream: Stream): void => void stream.write(part('a', 5));
  const client = await setUp(hang);
  const stop = new AbortController();
  const first = client.cluster.backup({ signal: stop.signal });
  await first.next();
  stop.abort();
  expect((await read(first)).error?.reason).toBe('CANCELLED');
  const second = client.cluster.backup();
  await second.next();
  client.close();
  expect((await read(second)).error?.reason).toBe('CLOSED');
  await expect.poll(() => members[0]?.openStreams).toBe(0);
});

it('rejects an invalid argument', async () => {
  const client = await setUp(serve());
  const { error } = await read(client.cluster.backup({ signal: 1 as unknown as AbortSignal }));
  expect(error?.field).toBe('signal');
});
