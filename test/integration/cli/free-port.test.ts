import { expect, it } from 'vitest';
import { freePort } from '../../../src/cli/run/free-port.ts';

// Linux draws from about 7,000 ports, so without claims about 18 of these would be duplicates.
it.skipIf(process.platform !== 'linux')('--port-env gives out no port twice, though nobody listens yet', async () => {
  const ports = new Set<number>();
  for (let i = 0; i < 500; i++) ports.add(await freePort());
  expect(ports.size).toBe(500);
});
