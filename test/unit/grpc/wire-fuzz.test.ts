import { expect, it } from 'vitest';
import { runWireCase } from '../../kit/fuzz/wire-case.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

it('the server handles any valid connection, and leaks nothing from a corrupt one', async () => {
  for (let i = 0; i < cases(1_000); i++) await expect(runWireCase(firstSeed + i)).resolves.toBeUndefined();
});
