import { describe, expect, it } from 'vitest';
import { drainMicrotasks, outsidePromises } from '../../../kit/simulator/world/microtasks.ts';

describe('promises between two steps', () => {
  it('are fully drained, however long the chain', async () => {
    let reached = 0;
    await outsidePromises(() => {
      const chain = async (): Promise<void> => {
        for (let i = 0; i < 50; i++) {
          await Promise.resolve();
          reached++;
        }
      };
      void chain();
      expect(reached).toBe(0);
      drainMicrotasks();
      expect(reached).toBe(50);
      queueMicrotask(() => reached++);
      drainMicrotasks();
      expect(reached).toBe(51);
    });
  });

  it('reject with the error that the work throws', async () => {
    await expect(
      outsidePromises(() => {
        throw new Error('thrown');
      }),
    ).rejects.toThrow('thrown');
  });
});
