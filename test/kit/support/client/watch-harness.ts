import type { RollcallClient } from '../../../../src/client/client.ts';
import type { WatchBatch } from '../../../../src/client/types.ts';
import type { Watch } from '../../../../src/client/watch/watch.ts';
import type { rollcall } from '../../../../src/gen/rollcall.js';
import type { Behaviour, Stream } from '../../doubles/fake-member.ts';
import { FakeMember, v1 } from '../../doubles/fake-member.ts';
import { newClient } from './new-client.ts';

export type Create = rollcall.v1.WatchCreate.$Properties;
export type Response = rollcall.v1.WatchResponse.$Properties;

export const K = v1.WatchBatchKind;

/** Responds to each watch with `respond`, which may send any number of messages. */
export function watches(
  respond: (create: Create, send: (response: Response) => void, stream: Stream) => void,
  creates: Create[] = [],
  acks: [number, number][] = [],
): Behaviour {
  return {
    watch: (stream) => {
      stream.on('data', (bytes: Buffer) => {
        const { create, ack } = v1.WatchRequest.decode(bytes);
        if (ack !== undefined && ack !== null) acks.push([ack.watchId ?? 0, ack.revision ?? 0]);
        if (create === undefined || create === null) return;
        creates.push(create);
        const { watchId = 0 } = create;
        const send = (response: Response): void =>
          void stream.write(Buffer.from(v1.WatchResponse.encode({ watchId, ...response }).finish()));
        respond(create, send, stream);
      });
    },
  };
}

export function member(...script: Parameters<typeof watches>): Promise<FakeMember> {
  return FakeMember.start(watches(...script));
}

export function client(...servers: readonly string[]): RollcallClient {
  return newClient({ spread: false, servers });
}

export function put(id: string, revision: number): rollcall.v1.WatchEvent.$Properties {
  return {
    kind: v1.WatchEventKind.WATCH_EVENT_KIND_PUT,
    revision,
    instance: { spec: { service: 'web', id }, meta: { incarnation: revision, modifyRevision: revision } },
  };
}

export function gone(id: string, revision: number): rollcall.v1.WatchEvent.$Properties {
  return {
    kind: v1.WatchEventKind.WATCH_EVENT_KIND_DELETE,
    revision,
    key: { namespace: 'default', service: 'web', id },
    cause: v1.RemovalCause.REMOVAL_CAUSE_LEASE_EXPIRED,
  };
}

export const snapshot = (to: number, ...ids: string[]): Response => ({
  kind: K.WATCH_BATCH_KIND_SNAPSHOT,
  toRevision: to,
  events: ids.map((id) => put(id, to)),
});
export const delta = (from: number, to: number, ...events: rollcall.v1.WatchEvent.$Properties[]): Response => ({
  kind: K.WATCH_BATCH_KIND_DELTA,
  fromRevision: from,
  toRevision: to,
  events,
});

/** The next batches of a watch. */
export async function take(watch: Watch, count: number): Promise<WatchBatch[]> {
  const batches: WatchBatch[] = [];
  while (batches.length < count) {
    const { value, done } = await watch.next();
    if (done === true) throw new Error(`the watch ended after ${batches.length} of ${count} batches`);
    batches.push(value);
  }
  return batches;
}

export const steps = (batches: readonly WatchBatch[]) => batches.map(({ kind, from, to }) => `${kind} ${from}-${to}`);
export const held = (watch: Watch) => [...watch.instances.keys()];
