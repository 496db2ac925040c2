import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { WorkerGroup } from '../../../src/client/serve/worker-group.ts';

async function join(holds = false): Promise<WorkerGroup> {
  const clock = new SystemClock();
  // A busy machine must not make a worker look blocked.
  vi.spyOn(clock, 'setTimer').mockReturnValue({ cancel: () => undefined });
  const worker = { holds: () => holds, takeOver: () => undefined, giveUp: () => undefined };
  const group = new WorkerGroup(`test ${process.pid}`, clock, worker);
  onTestFinished(() => group.leave());
  await group.join();
  return group;
}

it('has room for 256 workers, and reuses the place of one that has left', async () => {
  const first = await join();
  for (let count = 1; count < 256; count++) await join();
  await expect(join()).rejects.toThrow('at most 256 workers');
  first.leave();
  await join();
});

it.each([
  { unanswered: 1, holds: true, expected: true },
  { unanswered: 4, holds: false, expected: false },
  { unanswered: 5, holds: false, expected: true },
])('queries a silent worker up to five times: %o', async ({ expected, holds, unanswered }) => {
  const group = await join();
  await join(holds);
  let left = unanswered;
  const end = vi.spyOn(Socket.prototype, 'end').mockImplementation(function (this: Socket, response) {
    if (response === undefined || left-- > 0) return this.destroy();
    this.write(response, () => this.destroy());
    return this;
  });
  onTestFinished(() => end.mockRestore());
  expect(await group.mayHaveHolder()).toBe(expected);
});
