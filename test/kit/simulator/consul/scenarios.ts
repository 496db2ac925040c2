import type { Draw } from '../clients/draw.ts';
import {
  type ConsulRequest,
  type ConsulResponse,
  type KeyName,
  keyNames,
  type KeyStep,
  type KeyVersion,
  type ReadOptions,
} from './types.ts';

/** What a scenario uses to work on one folder or service. */
export interface Client {
  readonly draw: Draw;
  /** Sends a request to a random member. Resolves with undefined after an error. */
  readonly call: (request: ConsulRequest) => Promise<ConsulResponse | undefined>;
  readonly sleep: (ms: number) => Promise<void>;
  readonly uniqueValue: () => number;
  /** The sessions of the folder, oldest first, including those that have ended. All clients share them. */
  readonly sessions: string[];
}

type Read = Extract<ConsulRequest, ReadOptions>;

/** A few requests in sequence. */
export type Scenario = (client: Client) => Promise<void>;

export const listRequest: Read = { kind: 'list', mode: 'default' };
export const healthRequest: Read = { kind: 'health', mode: 'default', onlyPassing: false };

const modes = ['default', 'default', 'consistent', 'consistent', 'stale'] as const;
const statuses = ['passing', 'passing', 'warning', 'critical'] as const;

export const folderScenarios: readonly Scenario[] = [put, put, put, remove, compareAndSet, transact, lock, watchKeys];
export const serviceScenarios: readonly Scenario[] = [changeService, changeService, changeService, watchService];

async function put({ call, draw, uniqueValue }: Client): Promise<void> {
  await call({ kind: 'write', step: { verb: 'set', key: draw.pick(keyNames), value: uniqueValue() } });
  await call(keyRead(draw));
}

async function remove({ call, draw, uniqueValue }: Client): Promise<void> {
  const key = draw.pick(keyNames);
  // The next member may not have applied this write yet.
  await call({ kind: 'write', step: { verb: 'set', key, value: uniqueValue() } });
  await call(draw.chance(0.7) ? { kind: 'delete-tree' } : { kind: 'write', step: { verb: 'delete', key } });
  await call(listRequest);
}

async function compareAndSet({ call, draw, uniqueValue }: Client): Promise<void> {
  const key = draw.pick(keyNames);
  const expected = (await call({ kind: 'get', key, mode: draw.pick(modes) }))?.keys?.[key];
  const step: KeyStep =
    expected !== undefined && draw.chance(0.3)
      ? { verb: 'delete-cas', key, expected }
      : { verb: 'cas', key, expected, value: uniqueValue() };
  await call({ kind: 'write', step });
}

async function transact(client: Client): Promise<void> {
  const { call, draw } = client;
  const known = draw.chance(0.5) ? await call(keyRead(draw)) : undefined;
  await call({ kind: 'txn', steps: keyNames.map((key) => anyStep(client, key, known?.keys?.[key])) });
  await call(keyRead(draw));
}

function anyStep({ draw, sessions, uniqueValue }: Client, key: KeyName, expected: KeyVersion | undefined): KeyStep {
  const value = uniqueValue();
  const session = sessions.at(-1);
  const steps: KeyStep[] = [
    { verb: 'get-or-empty', key },
    { verb: 'set', key, value },
    { verb: 'cas', key, value, expected },
    { verb: 'delete', key },
  ];
  if (expected !== undefined) steps.push({ verb: draw.pick(['check-index', 'delete-cas'] as const), key, expected });
  if (session !== undefined) steps.push({ verb: draw.pick(['lock', 'unlock'] as const), key, value, session });
  return draw.pick(steps);
}

async function lock({ call, draw, sessions, uniqueValue }: Client): Promise<void> {
  if (sessions.length === 0 || draw.chance(0.4)) {
    const behavior = draw.pick(['release', 'delete'] as const);
    const created = await call({ kind: 'create-session', behavior, ttlMs: draw.pick([0, 0, 10_000]) });
    if (created?.session === undefined) return;
    sessions.push(created.session);
  }
  const session = draw.pick(sessions.slice(-2));
  const key = draw.pick(keyNames);
  await call({ kind: 'write', step: { verb: 'lock', key, session, value: uniqueValue() } });
  if (draw.chance(0.4)) await call({ kind: 'write', step: { verb: 'unlock', key, session, value: uniqueValue() } });
  if (draw.chance(0.4)) await call({ kind: 'destroy-session', session });
  await call(draw.chance(0.3) ? { kind: 'get-session', session } : listRequest);
}

/** A holder monitors its lock, as `consul lock` does, and loses it. In a folder of its own, queries wait for seconds. */
export async function monitorLock({ call, draw, sleep, uniqueValue }: Client): Promise<void> {
  const session = (await call({ kind: 'create-session', behavior: 'release', ttlMs: 0 }))?.session;
  if (session === undefined) return;
  await call({ kind: 'write', step: { verb: 'lock', key: 'a', session, value: uniqueValue() } });
  const index = (await call({ kind: 'get', key: 'a', mode: 'consistent' }))?.index;
  if (index === undefined) return;
  const queries = modes.map((mode) =>
    call({ kind: 'get', key: 'a', mode, blocking: { index, waitMs: draw.pick([10_000, 30_000]) } }),
  );
  const loss = sleep(draw.within(2_000, 8_000)).then(() => call({ kind: 'destroy-session', session }));
  await Promise.all([...queries, loss]);
}

/** Few ports and statuses, so that a lagging member often finds nothing to change. */
async function changeService({ call, draw }: Client): Promise<void> {
  for (let left = draw.within(1, 3); left > 0; left--) {
    const status = draw.pick(statuses);
    const register = { kind: 'register', port: draw.pick([80, 80, 81]), status } as const;
    const update = { kind: 'update-check', status } as const;
    await call(draw.pick<ConsulRequest>([register, register, update, update, { kind: 'deregister' }]));
  }
  await call({ kind: 'health', mode: 'default', onlyPassing: draw.chance(0.2) });
}

function watchKeys(client: Client): Promise<void> {
  return watch(client, keyRead(client.draw));
}

function watchService(client: Client): Promise<void> {
  return watch(client, { ...healthRequest, mode: client.draw.pick(modes) });
}

async function watch({ call, draw }: Client, read: Read): Promise<void> {
  let index = (await call(read))?.index;
  for (let left = 4; left > 0 && index !== undefined; left--) {
    const next = (await call({ ...read, blocking: { index, waitMs: draw.pick([300, 3_000, 30_000]) } }))?.index;
    index = next === index ? undefined : next;
  }
}

function keyRead(draw: Draw): Read {
  const mode = draw.pick(modes);
  return draw.chance(0.5) ? { kind: 'list', mode } : { kind: 'get', key: draw.pick(keyNames), mode };
}
