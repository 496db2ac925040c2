import { describe, expect, it } from 'vitest';
import { ConsulIndexes } from '../../../kit/simulator/checkers/consul-indexes.ts';
import { ConsulLinearizability } from '../../../kit/simulator/checkers/consul-linearizability.ts';
import type {
  ConsulRequest,
  ConsulResponse,
  KeyName,
  KeyStep,
  KeyVersion,
  ReadOptions,
  Registration,
} from '../../../kit/simulator/consul/types.ts';
import type { Observer, RunView } from '../../../kit/simulator/types.ts';

/** Without times, a call lasts 10 ms and starts when the previous one ends. */
interface Call {
  readonly request: ConsulRequest;
  readonly response: ConsulResponse | undefined;
  readonly startMs?: number;
  readonly endMs?: number;
}

function violations(calls: readonly Call[], create: (view: RunView) => Observer): string {
  const found: string[] = [];
  const checker = create({ nowMs: 0, clockRateMin: 1, clockRateMax: 1, breach: (_, text) => void found.push(text) });
  let lastMs = 0;
  for (const call of calls) {
    const { startMs = lastMs, endMs = startMs + 10 } = call;
    const served = { startMs, endMs };
    checker.see({
      kind: 'consul-call',
      call: { client: 'c', member: 'a', target: 't', error: '', served, ...call, ...served },
    });
    lastMs = endMs;
  }
  checker.atEnd?.();
  return found.join('\n') + (checker.undecided ?? '');
}

const ok = (request: ConsulRequest, more: Partial<ConsulResponse> = {}): Call => ({
  request,
  response: { result: 'ok', ...more },
});
const rejected = (call: Call): Call => ({ ...call, response: { result: 'rejected' } });
const invalid = (call: Call): Call => ({ ...call, response: { result: 'invalid-session' } });
const unknown = (call: Call): Call => ({ ...call, response: undefined });
const during = (startMs: number, endMs: number, call: Call): Call => ({ ...call, startMs, endMs });

const version = (value: number, session = '', index = value): KeyVersion => ({ value, session, index });
const [one, two, held] = [version(1), version(2), version(1, 's')];
const set = (key: KeyName, value: number): KeyStep => ({ verb: 'set', key, value });
const write = (step: KeyStep): Call => ok({ kind: 'write', step });
const put = (value: number): Call => write(set('a', value));
const cas = (expected: KeyVersion | undefined, value: number): Call =>
  write({ verb: 'cas', key: 'a', expected, value });
const txn = (...steps: KeyStep[]): Call => ok({ kind: 'txn', steps });
const putBoth = txn(set('a', 1), set('b', 2));
const failingTxn = txn(set('b', 2), { verb: 'check-index', key: 'a', expected: one });
const deleteTree = ok({ kind: 'delete-tree' });
const list = (keys: NonNullable<ConsulResponse['keys']>, mode: ReadOptions['mode'] = 'default'): Call =>
  ok({ kind: 'list', mode }, { keys });
const watch = (mode: ReadOptions['mode'], index: number, a: KeyVersion): Call =>
  ok({ kind: 'get', key: 'a', mode, blocking: { index, waitMs: 30_000 } }, { index: a.index, keys: { a } });

const create = (session: string, behavior: 'release' | 'delete' = 'release', ttlMs = 0): Call =>
  ok({ kind: 'create-session', behavior, ttlMs }, { session });
const acquire = (session: string, value: number): Call => write({ verb: 'lock', key: 'a', session, value });
const release = (session: string, value: number): Call => write({ verb: 'unlock', key: 'a', session, value });
const destroy = ok({ kind: 'destroy-session', session: 's' });
const info = ok({ kind: 'get-session', session: 's' });
const locked = [create('s'), create('other'), acquire('s', 1)];

const register = ok({ kind: 'register', port: 80, status: 'passing' });
const deregister = ok({ kind: 'deregister' });
const pass = ok({ kind: 'update-check', status: 'passing' });
const fail = ok({ kind: 'update-check', status: 'critical' });
const health = (status: Registration['status'] | 'absent', onlyPassing = false): Call =>
  ok(
    { kind: 'health', mode: 'default', onlyPassing },
    { registrations: status === 'absent' ? [] : [{ port: 80, status }] },
  );

describe("the linearizability checker of Consul's API", () => {
  const check = (...calls: Call[]): string => violations(calls, (view) => new ConsulLinearizability(view));

  it.each<[title: string, before: Call[], good: Call, bad: Call]>([
    ['a lost put', [put(1)], list({ a: one }), list({})],
    ['a put that is applied twice', [unknown(put(1)), list({ a: one }), put(2)], list({ a: two }), list({ a: one })],
    ['a value that nobody wrote', [unknown(put(1)), put(2)], list({ a: one }), list({ a: version(3) })],
    ['an old value without ?stale', [put(1), put(2)], list({ a: one }, 'stale'), list({ a: one })],
    ['two winners of a cas', [put(1), cas(one, 2)], rejected(cas(one, 3)), cas(one, 3)],
    ['a cas that fails without a reason', [], cas(undefined, 1), rejected(cas(undefined, 1))],
    ['a lost delete', [put(1), write({ verb: 'delete-cas', key: 'a', expected: one })], list({}), list({ a: one })],
    ['a key that survives a recursive delete', [putBoth, deleteTree], list({}), list({ b: two })],
    [
      'a key that returns during a recursive delete',
      [putBoth, unknown(deleteTree), list({ b: two })],
      list({}),
      list({ a: one }),
    ],
    ['half a transaction', [unknown(putBoth)], list({ a: one, b: two }), list({ a: one })],
    ['a write of a rejected transaction', [rejected(failingTxn)], list({}), list({ b: two })],
    ['two holders of a lock', locked, rejected(acquire('other', 2)), acquire('other', 2)],
    ['a release by another session', locked, release('s', 2), release('other', 2)],
    ['a put that releases a lock', [...locked, put(2)], list({ a: version(2, 's') }), list({ a: two })],
    ['a lock that outlives its session', [...locked, destroy], list({ a: one }), list({ a: held })],
    ['an ignored behavior', [create('s', 'delete'), acquire('s', 1), destroy], list({}), list({ a: one })],
    ['a lock for a destroyed session', [create('s'), destroy], invalid(acquire('s', 1)), acquire('s', 1)],
    ['a live session whose lock was freed', [...locked, unknown(destroy), list({ a: one })], rejected(info), info],
    [
      'a session that expires early',
      [create('s', 'release', 10_000)],
      during(20_000, 20_010, rejected(info)),
      during(19_000, 19_010, rejected(info)),
    ],
    [
      'a consistent query that times out with an old value',
      [put(1), during(100, 110, put(2))],
      during(20, 30_030, watch('consistent', 1, two)),
      during(20, 30_030, watch('consistent', 1, one)),
    ],
    ['a lost registration', [register, deregister, register], health('passing'), health('absent')],
    ['a lost deregistration', [register, deregister], health('absent'), health('passing')],
    ['a lost check update', [register, fail, pass], health('passing'), health('critical')],
    ['a registration that resets its check', [register, fail, register], health('critical'), health('passing')],
    ['a critical instance in ?passing', [register, fail], health('absent', true), health('critical', true)],
    ['a 404 for a registered service', [register], deregister, rejected(deregister)],
    ['an update of a removed check', [register, deregister], rejected(pass), pass],
  ])('finds %s, and accepts the correct history', (_title, before, good, bad) => {
    expect(check(...before, good)).toBe('');
    expect(check(...before, bad)).toContain('not linearizable');
  });
});

describe("the checker of Consul's indexes", () => {
  const check = (call: Call, pausedMs = 0): string => {
    const pauses = { tickMs: 100, of: () => ({ ms: pausedMs, count: 1 }) };
    return violations([list({ a: one }), list({ a: two }), call], (view) => new ConsulIndexes(view, pauses));
  };
  const lateFailure = during(10, 20_000, unknown(watch('default', 1, one)));

  it.each<[text: string, good: Call, bad: Call]>([
    ['was written twice', list({ a: one }, 'stale'), list({ a: version(1, '', 3) }, 'stale')],
    ['is both 2 and 3', list({ b: version(3, '', 2) }), list({ a: version(3, '', 2) })],
    ['the index went backwards', watch('stale', 2, one), watch('default', 2, one)],
    ['a query still waited', during(10, 9_000, lateFailure), lateFailure],
  ])('reports "%s" only for the wrong history', (text, good, bad) => {
    expect(check(good)).toBe('');
    expect(check(bad)).toContain(text);
  });

  it('lets a query wait if it is stale, nothing has changed, or its member is paused', () => {
    expect(check(during(10, 30_020, watch('stale', 1, one)))).toBe('');
    expect(check(during(10, 30_020, watch('default', 2, two)))).toBe('');
    expect(check(lateFailure, 10_000)).toBe('');
  });
});
