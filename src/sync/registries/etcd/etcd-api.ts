// etcd's JSON gateway. Bytes are in base64, and 64-bit numbers are strings.
import * as z from 'zod';
import { SyncError } from '../../connector.ts';
import { secretIn } from '../connection.ts';
import { maybeList, maybeText } from '../fields.ts';
import { kratosScope } from '../kratos-records.ts';
import { type Call, type Remote, remoteHttpLimits, StatusError } from '../remote-http.ts';

const pageSize = 2_000;

const revision = z.string().regex(/^\d+$/).transform(BigInt);
export const header = z.object({ revision });
export const pair = z.object({ key: z.string(), value: maybeText, mod_revision: revision });
export const range = z.object({ header, kvs: maybeList(pair), more: z.boolean().optional() });

export function encoded(text: string): string {
  return Buffer.from(text).toString('base64');
}

export function decoded(base64: string): string {
  return Buffer.from(base64, 'base64').toString();
}

/** @param prefix Empty, or ends with an ASCII character. */
export function keysBelow(prefix: string): { readonly key: string; readonly range_end: string } {
  // A zero byte on both ends means all keys.
  if (prefix === '') return { key: encoded('\0'), range_end: encoded('\0') };
  const next = String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  return { key: encoded(prefix), range_end: encoded(`${prefix.slice(0, -1)}${next}`) };
}

export class EtcdApi {
  /** The scope with a final slash, or ''. */
  readonly prefix: string;
  readonly #remote: Remote;
  #token: { readonly value: Promise<string>; readonly untilMs: number } | undefined;

  constructor(remote: Remote) {
    const scope = remote.config.scope || (remote.config.format === 'kratos' ? kratosScope : '');
    this.prefix = scope === '' || scope.endsWith('/') ? scope : `${scope}/`;
    this.#remote = remote;
  }

  async callOf(path: string, body: object, signal: AbortSignal): Promise<Call> {
    // Without this, a leaderless server would keep a watch open but send nothing.
    const headers: Record<string, string> = { 'grpc-metadata-hasleader': 'true' };
    if (this.#remote.config.user !== '') {
      const nowMs = this.#remote.clock.monotonicMs();
      if (this.#token === undefined || nowMs >= this.#token.untilMs) {
        this.#token = { value: this.#login(signal), untilMs: nowMs + remoteHttpLimits.credentialsMs };
      }
      const token = await this.#token.value;
      if (token !== '') headers['authorization'] = token;
    }
    return { method: 'POST', path, body, headers, signal };
  }

  async send<Shape extends z.ZodType>(
    path: string,
    body: object,
    shape: Shape,
    signal: AbortSignal,
  ): Promise<z.output<Shape>> {
    try {
      return (await this.#remote.http.json(await this.callOf(path, body, signal), shape)).value;
    } catch (error) {
      if (!(error instanceof StatusError && error.status === 403)) this.#token = undefined;
      if (!(error instanceof StatusError && error.detail.includes('CommonName'))) throw error;
      throw new SyncError(
        "etcd's HTTP API rejects client certificates with a CommonName while users are enabled; " +
          'give the sync a `certificate` without one, and `user` and `passwordFile`',
      );
    }
  }

  /** Visits the keys with this prefix, and resolves to the revision of all pages. */
  async scan(
    prefix: string,
    options: { readonly keys_only?: true },
    signal: AbortSignal,
    visit: (kv: z.output<typeof pair>) => void,
  ): Promise<bigint> {
    const keys = keysBelow(prefix);
    for (let [key, at] = [keys.key, 0n]; ;) {
      const body = { ...keys, ...options, key, limit: pageSize, revision: `${at}` };
      const page = await this.send('/v3/kv/range', body, range, signal);
      for (const kv of page.kvs) visit(kv);
      at ||= page.header.revision;
      const last = page.kvs.at(-1);
      if (page.more !== true) return at;
      if (last === undefined) throw new SyncError('etcd has sent an empty page of its keys');
      key = Buffer.concat([Buffer.from(last.key, 'base64'), Buffer.of(0)]).toString('base64');
    }
  }

  /** Resolves to '' while authentication is off, so that a sync can get its user first. */
  async #login(signal: AbortSignal): Promise<string> {
    const { config, http } = this.#remote;
    const body = { name: config.user, password: await secretIn(config.passwordFile) };
    const call = { method: 'POST', path: '/v3/auth/authenticate', body, signal } as const;
    try {
      return (await http.json(call, z.object({ token: z.string() }))).value.token;
    } catch (error) {
      if (error instanceof StatusError && error.detail.includes('authentication is not enabled')) return '';
      throw error;
    }
  }
}
