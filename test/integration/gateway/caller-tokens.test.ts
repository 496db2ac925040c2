import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openCallers } from '../../../src/gateway/caller-tokens.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const folder = new Scratch().path;
const tokenFile = join(folder, 'shop.token');
const settings = { anonymous: false, callers: { shop: { tokenFile, callsPerSecond: 0 } } };

it('a rotated token takes effect within seconds, and two can be valid during rotation', async () => {
  writeFileSync(tokenFile, 'old\n');
  const clock = new ManualClock();
  const refused: unknown[] = [];
  const { callers, files } = await openCallers(settings, { clock, onRejected: (error) => refused.push(error) });
  const known = (): readonly boolean[] =>
    ['old', 'new', ''].map((token) => {
      try {
        return callers.callerWith(token).name === 'shop';
      } catch {
        return false;
      }
    });
  const replace = async (content: string): Promise<void> => {
    writeFileSync(tokenFile, content);
    await expect.poll(() => clock.pendingCount).toBe(1);
    clock.advance(5_000);
    await expect.poll(() => clock.pendingCount).toBe(1);
  };
  expect(known()).toEqual([true, false, false]);
  await replace('old\nnew\n');
  expect(known()).toEqual([true, true, false]);
  await replace('');
  expect([known(), refused]).toEqual([[true, true, false], [new Error(`${tokenFile} holds no token`)]]);
  await replace('new');
  expect(known()).toEqual([false, true, false]);
  files.close();
});

it('an empty token file prevents the gateway from starting', async () => {
  writeFileSync(tokenFile, '\n');
  const opened = openCallers(settings, { clock: new ManualClock(), onRejected: () => undefined });
  await expect(opened).rejects.toThrow('holds no token');
});
