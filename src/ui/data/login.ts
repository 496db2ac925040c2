// The user's credential: a pasted token, or the company login.
import { post, RejectedError } from './http.ts';
import { Stored } from './stored.ts';

interface LoginJson {
  readonly token: string;
  readonly renewal: string;
  readonly validMs: string;
  readonly lastsMs: string;
  readonly identity: string;
  readonly groups: readonly string[];
  readonly warnings: readonly string[];
}

interface Renewed {
  readonly login: LoginJson;
  readonly problem: string;
}

/** The times are on the browser's clock, which may differ from the member's. */
interface Login extends LoginJson {
  readonly renewAtMs: number;
  readonly expiresMs: number;
}

/** The window event dispatched when the user or their groups change. */
export const signedIn = 'rollcall-signed-in';
const storageLagMsMax = 2_000;
const renewAgainMs = 5_000;
/** A request takes time to arrive. */
const marginMs = 1_000;

/** A pasted token may last for months, so it ends with its tab. All tabs share a login. */
const pasted = new Stored<string>('sessionStorage', 'token');
const login = new Stored<Login>('localStorage', 'login');
const attempt = new Stored<{ readonly pending: string; readonly hash: string }>('sessionStorage', 'attempt');

/** Why the login has ended, for the other tabs too. */
const ending = new Stored<string>('localStorage', 'ending');

let announced = '';
let notice = '';
let renewing: Promise<RejectedError | undefined> | undefined;

/** Why the last login has failed or ended; '': it has not. */
export function loginNotice(): string {
  return notice || (hasCredential() ? '' : (ending.value ?? ''));
}

/** Undefined: this tab uses no company login. */
export function person(): Pick<Login, 'groups' | 'identity' | 'warnings'> | undefined {
  return pasted.value === undefined ? login.value : undefined;
}

export function hasCredential(): boolean {
  return (pasted.value ?? login.value) !== undefined;
}

/** '': there is none. */
export async function currentToken(): Promise<string> {
  const known = login.value;
  if (pasted.value !== undefined || known === undefined) return pasted.value ?? '';
  if (Date.now() < known.renewAtMs) return known.token;
  renewing ??= renewInOneTab();
  // While the provider is slow or down, the present token still works.
  if (Date.now() < known.expiresMs) return known.token;
  const failure = await renewing;
  if (failure === undefined) return login.value?.token ?? '';
  // The views stop after a denial, so a later renewal must start them again.
  if (failure.status === 401) announced = '';
  throw failure;
}

export function signInWithToken(text: string): void {
  pasted.value = text.trim() || undefined;
  announce('');
}

/** Leaves the page for the provider, which sends the browser back to it. */
export async function startLogin(): Promise<void> {
  const redirectUri = new URL('.', location.href).href;
  const { pending, url } = await post<{ pending: string; url: string }>('access/start-login', { redirectUri }, '');
  attempt.value = { pending, hash: location.hash };
  location.assign(url);
}

/** Completes a login if the provider has sent the browser here. Call once, before anything else. */
export async function resumeLogin(): Promise<void> {
  const query = new URLSearchParams(location.search);
  if (query.has('code') || query.has('error')) await finishLogin(location.search.slice(1));
  announced = user();
  window.addEventListener('storage', announceChange);
  // A page that was denied makes no more calls, but should notice a new group.
  setInterval(() => void (document.hidden || currentToken().catch(() => undefined)), renewAgainMs);
}

export async function signOut(): Promise<void> {
  const renewal = pasted.value === undefined ? login.value?.renewal : undefined;
  (renewal === undefined ? pasted : login).value = undefined;
  announce('');
  try {
    if (renewal !== undefined) await post('access/end-login', { renewal }, '');
  } catch (error) {
    location.hash = '#/sign-in';
    announce(`This browser has forgotten the login, but the cluster could not end it: ${(error as Error).message}`);
  }
}

async function finishLogin(query: string): Promise<void> {
  const begun = attempt.value;
  attempt.value = undefined;
  // Keeps the code out of the browser's history.
  history.replaceState(null, '', location.pathname + (begun?.hash ?? ''));
  try {
    if (begun === undefined) throw new Error('This tab has not begun that login. Sign in again.');
    store(await post('access/finish-login', { pending: begun.pending, query }, ''));
    pasted.value = undefined;
  } catch (error) {
    notice = (error as Error).message;
    history.replaceState(null, '', '#/sign-in');
  }
}

/** Resolves with the error if a later attempt may succeed. */
async function renewInOneTab(): Promise<RejectedError | undefined> {
  try {
    // A provider may accept its refresh token only once. Browsers have no locks over plain HTTP.
    await ('locks' in navigator ? renewWithLock() : renew());
    renewing = undefined;
    return undefined;
  } catch (error) {
    setTimeout(() => (renewing = undefined), renewAgainMs);
    // Dex reports a removed person as its own failure, so offer the sign-in. With the status 503, views keep trying.
    const status = error instanceof RejectedError && error.reason === 'LOGIN_UNAVAILABLE' ? 401 : 503;
    return new RejectedError({ status, detail: `The login cannot be renewed: ${(error as Error).message}` });
  }
}

/** Another tab may get the lock before its copy of the storage has the new renewal, so the lock is kept for longer. */
function renewWithLock(): Promise<void> {
  return new Promise((resolve, reject) => {
    const hold = async (): Promise<void> => {
      const before = login.value?.renewal;
      await renew().then(resolve, reject);
      if (login.value?.renewal !== before) await new Promise((release) => setTimeout(release, storageLagMsMax));
    };
    navigator.locks.request('rollcall-login', hold).catch(reject);
  });
}

async function renew(): Promise<void> {
  const known = login.value;
  if (known === undefined || Date.now() < known.renewAtMs) return;
  const end = (why: string): void => {
    ending.value = why;
    login.value = undefined;
    announce('');
  };
  if (known.renewAtMs === known.expiresMs) return end('Your login has expired. Sign in again.');
  // Meanwhile the user may sign out.
  const isCurrent = (): boolean => login.value?.renewal === known.renewal;
  try {
    const response = await post<Renewed>('access/renew-login', { renewal: known.renewal }, '');
    if (!isCurrent()) return;
    if (response.problem !== '') {
      login.value = { ...known, renewal: response.login.renewal };
      throw new RejectedError({ status: 503, detail: response.problem, reason: 'LOGIN_UNAVAILABLE' });
    }
    store(response);
    announceChange();
  } catch (error) {
    if (!(error instanceof RejectedError) || error.reason !== 'UNAUTHENTICATED') throw error;
    if (isCurrent()) end(error.message);
  }
}

function store({ login: given }: { readonly login: LoginJson }): void {
  const [nowMs, validMs] = [Date.now(), Number(given.validMs)];
  const expiresMs = nowMs + validMs - marginMs;
  const renewAtMs = given.lastsMs === given.validMs ? expiresMs : nowMs + Math.floor(validMs / 2);
  ending.value = undefined;
  login.value = { ...given, renewAtMs, expiresMs };
}

function user(): string {
  return JSON.stringify([pasted.value, person()?.identity, person()?.groups]);
}

function announceChange(): void {
  if (user() !== announced) announce('');
}

function announce(why: string): void {
  [announced, notice] = [user(), why];
  window.dispatchEvent(new Event(signedIn));
}
