import { expect, onTestFinished } from 'vitest';
import { FakeMember, type Stream, until, v1 } from '../../kit/doubles/fake-member.ts';
import { type Command, ExampleProgram } from './example-program.ts';

function start(command: Command, args: readonly string[], members: readonly FakeMember[]): void {
  const program = new ExampleProgram(command, [...args, '--server', members.map(({ address }) => address).join()]);
  onTestFinished(async () => {
    await program.kill();
    for (const member of members) member.kill();
  });
}

/** An isolated member of an older version responds to each ping, but renews nothing and never sends `going`. */
export async function expectMoveWithoutRenewals(command: Command): Promise<void> {
  const session = (stream: Stream): void => {
    stream.on('data', (bytes: Buffer) => {
      const { open, ping } = v1.SessionRequest.decode(bytes);
      const response = open
        ? { opened: { sessionId: 7, ttlMs: 6_000 } }
        : ping && { pong: { ...ping, renewed: false } };
      if (response) stream.write(Buffer.from(v1.SessionResponse.encode(response).finish()));
    });
  };
  const reached = new Set<string>();
  const members = await Promise.all(
    ['a', 'b'].map((id) =>
      FakeMember.start({
        session: (stream) => {
          reached.add(id);
          session(stream);
        },
      }),
    ),
  );
  start(command, ['register', 'shop', 'first', '127.0.0.1:50001', '--ttl', '6'], members);
  await until(() => reached.size === 2, 'a stream to the other member');
}

/** A watch that acknowledges must not keep drained instances. */
export async function expectCallableWatch(command: Command): Promise<void> {
  const requests: unknown[] = [];
  const member = await FakeMember.start({
    watch: (stream) => void stream.on('data', (bytes: Buffer) => requests.push(v1.WatchRequest.decode(bytes))),
  });
  start(command, ['watch', 'shop', '--tag', 'blue'], [member]);
  await until(() => requests.length > 0, 'a watch');
  expect(requests[0]).toMatchObject({ create: { filter: { callable: true, tags: ['blue'] } } });
}
