import { join } from 'node:path';
import { expect } from 'vitest';

/** Command lines that store one kind of record, and those that show it. */
export interface Records {
  /** The feature level of the first release that has these commands. */
  readonly level: number;
  readonly writes: readonly string[];
  /** A rollout after the writes, which ends as undecided, and so leaves its guard. */
  readonly rollout?: string;
  readonly reads: readonly string[];
}

const register = (id: string, rest: string): string => `register web --id ${id} --persistent --endpoint ${rest}`;

const apply = `apply -f ${join(import.meta.dirname, 'applied.yaml')} --source upgrade --prune`;

const all: readonly Records[] = [
  {
    level: 2,
    writes: [
      register('web-1', 'main=http://127.0.0.1:8081 --meta rollcall-host=node-1'),
      register('web-2', 'main=http://[::1]:8082 --endpoint admin=grpc://127.0.0.1:8083'),
      register('web-3', 'main=http://127.0.0.1:8084'),
      'deregister web --id web-3 --reason retired',
    ],
    reads: ['discover web'],
  },
  {
    level: 7,
    writes: [
      'role set web --allow register=web --allow read=key:default/web/* --for token:ci --for cert:web',
      'token create ci',
      'role enforce on',
    ],
    reads: ['role list', 'token list'],
  },
  {
    level: 7,
    writes: ['config set web/timeout 1s', 'config set web/timeout 2s --reason slow', 'config set web/key k --secret'],
    reads: ['config list --reveal', 'config history web/timeout'],
  },
  { level: 7, writes: ['drain web --id web-2 --reason disk'], reads: ['history web'] },
  { level: 8, writes: ['route bulk 1.1.0=10 --reason canary', 'token renew ci'], reads: ['route'] },
  { level: 9, writes: ['fail-open web full', 'drain --host node-1 --force --reason kernel'], reads: ['fail-open'] },
  {
    level: 10,
    writes: ['policy web --warm-up 1h --zones balanced', 'route bulk --guard'],
    reads: ['policy'],
  },
  { level: 10, writes: ['callers web --mode open --allow bulk'], reads: ['callers web'] },
  { level: 10, writes: ['certs revoke leaked'], reads: ['certs revoked'] },
  { level: 10, writes: [apply], reads: [`${apply} --diff`] },
  { level: 11, writes: ['drain web --host node-1 --undo'], reads: ['discover web'] },
  { level: 11, writes: ['drain --zone spare --force', 'drain web --zone spare --undo'], reads: ['discover web'] },
  { level: 11, writes: ['callers web --withdraw bulk'], reads: ['callers web'] },
  {
    level: 12,
    writes: ['1', '2'].map(
      (n) =>
        `register cart --id cart-${n} --persistent --endpoint main=http://127.0.0.1:809${n} --version-label ${n}.0.0`,
    ),
    rollout: 'rollout cart 2.0.0 --check true --step-time 5s --max-wait 1s',
    reads: ['route'],
  },
  // The log keeps the pending state, but no read of it is stable, since the first check follows at once.
  {
    level: 12,
    writes: ['register probed --id a --persistent --endpoint main=tcp://127.0.0.1:1 --health tcp'],
    reads: [],
  },
];

export function recordsAt(level: number): readonly Records[] {
  return all.filter((records) => records.level <= level);
}

export async function store(records: readonly Records[], command: (line: string) => Promise<string>): Promise<void> {
  for (const { rollout, writes } of records) {
    for (const line of writes) await command(line);
    if (rollout !== undefined) await expect(command(rollout)).rejects.toThrow('ended with 7');
  }
}
