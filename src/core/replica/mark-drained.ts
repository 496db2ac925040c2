import { assert } from '../../base/assert.ts';
import type { CommandBody, CommandResult } from '../state-machine/types.ts';

/**
 * Updates the marks on all instances of a service after its drains or its route have changed. Returns the last
 * revision, and how many instances have changed.
 */
export async function markDrained(
  execute: (body: CommandBody) => Promise<CommandResult>,
  { namespace, service }: { readonly namespace: string; readonly service: string },
): Promise<{ readonly revision: number; readonly changed: number }> {
  let changed = 0;
  let afterId = '';
  for (;;) {
    const result = await execute({ kind: 'mark-drained', namespace, service, afterId });
    assert(result.kind === 'drain-marked', () => `${result.kind} in response to mark-drained`);
    changed += result.changed;
    if (result.lastId === '') return { revision: result.revision, changed };
    afterId = result.lastId;
  }
}
