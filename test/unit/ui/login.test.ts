import { afterEach, beforeEach, expect, it, vi } from 'vitest';

interface Tab {
  currentToken(): Promise<string>;
  resumeLogin(): Promise<void>;
}

/** The renewals that the member has received. */
let renewals: string[];
let isLocked: boolean;

/** Each query loads another copy of the module. Its types need the DOM, so the compiler must not follow the path. */
function openTab(name: string): Promise<Tab> {
  const path = `../../../src/ui/data/login.ts?tab=${name}`;
  return import(/* @vite-ignore */ path) as Promise<Tab>;
}

function storageOf(items: Map<string, string>): object {
  return {
    getItem: (key: string) => items.get(key) ?? null,
    setItem: (key: string, value: string) => items.set(key, value),
    removeItem: (key: string) => items.delete(key),
  };
}

beforeEach(() => {
  [renewals, isLocked] = [[], false];
  const expired = { token: 'token-0', renewal: 'renewal-0', renewAtMs: 1, expiresMs: 2 };
  const localStorage = storageOf(new Map([['rollcall login /ui/', JSON.stringify(expired)]]));
  let queue = Promise.resolve();
  const request = (_name: string, hold: () => Promise<void>): Promise<void> =>
    (queue = queue.then(async () => {
      isLocked = true;
      await hold();
      isLocked = false;
    }));
  vi.stubGlobal('location', { href: 'https://rollcall.test/ui/' });
  vi.stubGlobal('window', { localStorage, sessionStorage: storageOf(new Map()), dispatchEvent: () => true });
  vi.stubGlobal('navigator', { locks: { request } });
  vi.stubGlobal('fetch', (_url: string, { body }: { readonly body: string }) => {
    const count = renewals.push((JSON.parse(body) as { renewal: string }).renewal);
    const login = { token: `token-${count}`, renewal: `renewal-${count}`, validMs: '60000', lastsMs: '3600000' };
    return Promise.resolve({ ok: true, json: () => Promise.resolve({ login, problem: '' }) });
  });
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

it('renews a login in one tab, and keeps the lock until the others can see the result', async () => {
  const [first, second] = [await openTab('first'), await openTab('second')];
  vi.useFakeTimers();
  const [own, shared] = [first.currentToken(), second.currentToken()];
  expect(await own).toBe('token-1');
  await vi.advanceTimersByTimeAsync(1_000);
  expect(isLocked).toBe(true);
  await vi.runAllTimersAsync();
  expect(await shared).toBe('token-1');
  expect([renewals, isLocked]).toEqual([['renewal-0'], false]);
});

it.each([
  ['LOGIN_UNAVAILABLE', 401, 1],
  ['OVERLOADED', 503, 0],
])('after a renewal fails with %s, reports %d and keeps the login', async (reason, status, restarts) => {
  const tab = await openTab(reason);
  vi.useFakeTimers();
  const dispatchEvent = vi.fn<() => boolean>();
  vi.stubGlobal('window', {
    ...(Reflect.get(globalThis, 'window') as object),
    dispatchEvent,
    addEventListener: () => undefined,
  });
  vi.stubGlobal('document', { hidden: false });
  await tab.resumeLogin();
  const problem = JSON.stringify({ status: 400, reason, detail: 'it has failed' });
  const failure = new Response(problem, { status: 400, headers: { 'content-type': 'application/problem+json' } });
  vi.spyOn(globalThis, 'fetch').mockResolvedValueOnce(failure);
  await expect(tab.currentToken()).rejects.toMatchObject({ status });
  await vi.advanceTimersByTimeAsync(10_000);
  expect([await tab.currentToken(), dispatchEvent.mock.calls.length]).toEqual(['token-1', restarts]);
});
