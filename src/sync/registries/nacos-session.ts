import * as z from 'zod';
import { secretIn } from './connection.ts';
import { type Call, type Remote, StatusError } from './remote-http.ts';

const login = z.object({ accessToken: z.string(), tokenTtl: z.number() });

export interface NacosSession {
  /** Nacos 2 has only v1, and 3.2 only v3. Where both exist, v1 needs fewer permissions. */
  readonly version: 'v1' | 'v3';
  readonly accessToken: string;
  /** By the monotonic clock. */
  readonly untilMs: number;
}

/** Logs in, and detects the version of the API. */
export async function openNacosSession(
  remote: Remote,
  scope: Call['query'],
  signal: AbortSignal,
): Promise<NacosSession> {
  const { accessToken, tokenTtl } = await logIn(remote, signal);
  const query = { ...scope, accessToken, pageNo: 1, pageSize: 1 };
  const response = await remote.http.text({ path: '/v1/ns/service/list', query, signal }).catch(unlessRemoved);
  const untilMs = remote.clock.monotonicMs() + tokenTtl * 500;
  return { version: response === undefined ? 'v3' : 'v1', accessToken, untilMs };
}

async function logIn({ config, http }: Remote, signal: AbortSignal): Promise<z.output<typeof login>> {
  if (config.user === '') return { accessToken: '', tokenTtl: Infinity };
  const body = new URLSearchParams({ username: config.user, password: await secretIn(config.passwordFile) });
  const at = async (path: string): Promise<z.output<typeof login>> =>
    (await http.json({ method: 'POST', path, body, signal }, login)).value;
  return (await at('/v1/auth/login').catch(unlessRemoved)) ?? at('/v3/auth/user/login');
}

/** For `catch`: undefined if the server lacks the API, or has it switched off. */
function unlessRemoved(error: unknown): undefined {
  if (!(error instanceof StatusError)) throw error;
  if ([404, 410, 501].includes(error.status) || /no (?:static resource|endpoint)/i.test(error.detail)) return undefined;
  throw error;
}
