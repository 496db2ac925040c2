import { expect, it } from 'vitest';
import { commandsToTry } from '../../../../scripts/demo/hints.ts';
import { defaultHome, type Home, homeAt } from '../../../../scripts/demo/home.ts';
import { Stage } from '../../../../scripts/demo/stage.ts';
import { Scratch } from '../../../kit/fixtures/scratch.ts';

const directory = new Scratch().path;

function commandsFor(home: Home, isFirstTaken: boolean): readonly string[] {
  return commandsToTry(new Stage({ home, ttlMs: 1_000, onLost: () => undefined }), isFirstTaken);
}

it('the commands to try name the members only if another cluster would answer', async () => {
  const own = await homeAt(directory);
  const usual = { ...own, plans: defaultHome().plans };
  expect(commandsFor(usual, false)[0]).toBe('npx rollcall status');
  const named = 'export ROLLCALL_SERVER=127.0.0.1:7410,127.0.0.1:7420,127.0.0.1:7430';
  expect(commandsFor(usual, true)[0]).toBe(named);
  expect(commandsFor(own, false)[0]).toMatch(/^export ROLLCALL_SERVER=/);
});
