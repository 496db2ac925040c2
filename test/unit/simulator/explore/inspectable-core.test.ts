import { expect, it } from 'vitest';
import { loadInspectableCore } from '../../../kit/simulator/explore/inspectable-core.ts';

it('copies every folder that the Raft core imports', async () => {
  expect((await loadInspectableCore()).Core.name).toBe('RaftCore');
});
