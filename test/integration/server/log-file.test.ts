import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { openLogDestination } from '../../../src/daemon/telemetry/log-destination.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('has written a line that waited behind another when it closes', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-log-'));
  const file = join(directory, 'log');
  const descriptor = openSync(file, 'w');
  onTestFinished(() => {
    closeSync(descriptor);
    rmSync(directory, { recursive: true });
  });
  const destination = openLogDestination(descriptor, new ManualClock());
  destination.write('warning\n');
  destination.write('fatal\n');
  await destination.close(1_000);
  expect(readFileSync(file, 'utf8')).toBe('warning\nfatal\n');
});
