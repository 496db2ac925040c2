import { closeSync, openSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { openLogDestination } from '../../../src/daemon/telemetry/log-destination.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

it('has written a line that waited behind another when it closes', async () => {
  const file = new Scratch().file('log');
  const descriptor = openSync(file, 'w');
  cleanUp(() => closeSync(descriptor));
  const destination = openLogDestination(descriptor, new ManualClock());
  destination.write('warning\n');
  destination.write('fatal\n');
  await destination.close(1_000);
  expect(readFileSync(file, 'utf8')).toBe('warning\nfatal\n');
});
