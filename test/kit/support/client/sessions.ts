import type { RollcallClient } from '../../../../src/client/client.ts';
import type { LostInstance, Restored, SessionOptions } from '../../../../src/client/session/session-types.ts';
import type { InstanceInput } from '../../../../src/client/types.ts';

export function instanceOf(service: string, id: string, changes: Partial<InstanceInput> = {}): InstanceInput {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  return { service, id, endpoints, ...changes };
}

/** Opens a session, and records what it reports. It expires only if the test chooses a shorter TTL. */
export function open(from: RollcallClient, options: SessionOptions = {}) {
  const told = { lost: [] as LostInstance[], restored: [] as Restored[] };
  const onLost = (lost: LostInstance) => told.lost.push(lost);
  const onRestored = (restored: Restored) => told.restored.push(restored);
  return { session: from.openSession({ ttlMs: 3_600_000, onLost, onRestored, ...options }), told };
}

/** Returns a list that gains the kind or cause, and the id, of each event after the snapshot. */
export async function eventsOf(from: RollcallClient, service: string): Promise<readonly string[]> {
  const watch = from.watch({ service });
  const texts: string[] = [];
  await watch.next();
  void (async () => {
    for await (const { kind, events } of watch) {
      if (kind === 'reset') throw new Error('the watch was reset');
      for (const event of events) {
        if (event.kind === 'put') texts.push(`put ${event.instance.id}`);
        else texts.push(`${event.kind === 'delete' ? event.cause : 'leaves'} ${event.key.id}`);
      }
    }
  })();
  return texts;
}
