import { createHash } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { agentHeaders, agentPaths, type PermissionsResponse } from '../../frontends/consul/agent-protocol.ts';
import { agentLimits } from '../limits.ts';
import type { MemberPool } from './member-pool.ts';
import { hasLeader, type MemberRequest, type MemberResponse } from './transport.ts';

/** Service names, or prefixes followed by `*`. */
export interface TokenPermissions {
  /** The token itself is not saved, since it may be an administrator's. */
  readonly hash: string;
  readonly read: readonly string[];
  readonly register: readonly string[];
  readonly expiresMs?: number | undefined;
  /**
   * The revision of the access rules behind these permissions. Undefined if they were inferred from accepted writes.
   */
  readonly revision?: number | undefined;
  readonly isInvalid?: boolean;
}

const path = `agent/${agentPaths.permissions}`;
/** A periodic refresh catches changes that leave the revision alone, such as new JWT settings on the members. */
const refreshEveryMs = 300_000;

interface Entry {
  readonly permissions: TokenPermissions;
  /** Known once the token has been used since the start. */
  readonly token: string | undefined;
  /** When a member last listed the permissions, in monotonic time. */
  readonly listedMs: number;
}

/** Caches the permissions of each token. The agent relies on them only while the members are unavailable. */
export class KnownPermissions {
  readonly #members: MemberPool;
  readonly #clock: Clock;
  readonly #onWithdrawn: (token: string) => void;
  /** By hash, the least recently used first. */
  readonly #entries = new Map<string, Entry>();
  /** The tokens that wait for a refresh. A rejection makes a response that is in flight outdated. */
  readonly #refreshes = new Map<string, { isOutdated: boolean }>();
  #queue: Promise<unknown> = Promise.resolve();
  /** Undefined while no member has offered to list permissions. */
  #revision: number | undefined;

  /** @param onWithdrawn Called when a token may no longer read what it has read before. */
  constructor(
    members: MemberPool,
    clock: Clock,
    saved: readonly TokenPermissions[],
    onWithdrawn: (token: string) => void,
  ) {
    this.#members = members;
    this.#clock = clock;
    this.#onWithdrawn = onWithdrawn;
    for (const permissions of saved)
      this.#entries.set(permissions.hash, { permissions, token: undefined, listedMs: -Infinity });
    members.onResponse((request, response) => this.#observe(request, response));
  }

  saved(): readonly TokenPermissions[] {
    // A stable order avoids rewriting the state file when nothing has changed.
    return Array.from(this.#entries.values(), ({ permissions }) => permissions).sort((a, b) =>
      a.hash < b.hash ? -1 : 1,
    );
  }

  /** Returns a test for service names; `*` stands for all services. */
  allowed(token: string | undefined, verb: 'read' | 'register'): (service: string) => boolean {
    const patterns = this.hasExpired(token) ? [] : (this.#of(token)?.[verb] ?? []);
    return (service) =>
      patterns.some((each) => (each.endsWith('*') ? service.startsWith(each.slice(0, -1)) : service === each));
  }

  mayList(token: string | undefined): boolean {
    return !this.hasExpired(token) && (this.#of(token)?.read.length ?? 0) > 0;
  }

  /** Whether a member has said that the token may register only some services. */
  isRestricted(token: string | undefined): boolean {
    return this.#of(token)?.revision !== undefined && !this.allowed(token, 'register')('*');
  }

  hasExpired(token: string | undefined): boolean {
    return (this.#of(token)?.expiresMs ?? Infinity) <= this.#clock.wallMs();
  }

  /** Fetches the permissions of a token that no member has listed yet. @throws Unavailable */
  async load(token: string | undefined): Promise<void> {
    if (this.#of(token)?.revision === undefined) await this.fetch(token);
  }

  /** Fetches the current permissions of a token. @throws Unavailable */
  async fetch(token: string | undefined): Promise<void> {
    if (token !== undefined) this.#record(token, await this.#members.send({ method: 'GET', path, token }));
  }

  /** Records that a member has accepted a write of this service. */
  allow(token: string | undefined, service: string): void {
    if (token === undefined || service === '' || this.allowed(token, 'register')(service)) return;
    const known = this.#of(token) ?? { hash: hashOf(token), read: [], register: [] };
    this.#set(token, { ...known, register: [...known.register, service].slice(-agentLimits.knownTokensMax) });
  }

  /** Forgets a token that a member has rejected, until one accepts it again. */
  forget(token: string | undefined): void {
    if (token === undefined) return;
    const refresh = this.#refreshes.get(token);
    if (refresh !== undefined) refresh.isOutdated = true;
    this.#entries.delete(hashOf(token));
    this.#onWithdrawn(token);
  }

  /**
   * Refreshes outdated permissions, so that a revocation also holds for a token that is idle until an outage.
   *
   * @param expected Tokens that programs will probably use.
   */
  synced(revision: number | undefined, expected: Iterable<string>): void {
    this.#revision = revision;
    if (revision === undefined) return;
    for (const token of expected) if (this.#use(token) === undefined) this.#refresh(token);
    for (const [hash, { listedMs, permissions, token }] of this.#entries) {
      const hasExpired = (permissions.expiresMs ?? Infinity) <= this.#clock.wallMs();
      const isOld = token !== undefined && this.#clock.monotonicMs() - listedMs >= refreshEveryMs;
      if (permissions.revision === revision && !hasExpired && !isOld) continue;
      if (token === undefined) this.#entries.delete(hash);
      else if (hasExpired) this.forget(token);
      else this.#refresh(token);
    }
  }

  #observe({ path: requested, token }: MemberRequest, response: MemberResponse): void {
    if (token === undefined || requested === path) return;
    // A caller without a token gets this reason for every missing permission.
    if (response.headers[agentHeaders.reason] === 'UNAUTHENTICATED' && token !== '') return this.forget(token);
    const known = this.#use(token);
    const isUnknown = known?.revision === undefined || known.isInvalid === true;
    if (response.status === 403 || (isUnknown && response.status < 500)) this.#refresh(token);
  }

  #refresh(token: string): void {
    if (this.#revision === undefined || this.#refreshes.has(token)) return;
    if (this.#refreshes.size >= agentLimits.knownTokensMax) return;
    const refresh = { isOutdated: false };
    this.#refreshes.set(token, refresh);
    const run = async (): Promise<void> => {
      if (this.#members.isDown) return;
      refresh.isOutdated = false;
      const response = await this.#members.send({ method: 'GET', path, token }, { retryMs: 0 });
      if (!refresh.isOutdated) this.#record(token, response);
    };
    // The next sync or request tries again.
    this.#queue = this.#queue
      .then(run)
      .catch(() => undefined)
      .finally(() => this.#refreshes.delete(token));
  }

  #record(token: string, response: MemberResponse): void {
    const [hash, nowMs] = [hashOf(token), this.#clock.monotonicMs()];
    if (response.status === 403) {
      this.#set(token, { hash, read: [], register: [], revision: this.#revision, isInvalid: true }, nowMs);
      this.#onWithdrawn(token);
    } else if (response.status === 200 && hasLeader(response)) {
      const { ExpiresMs, Read, Register, Revision } = JSON.parse(response.body.toString()) as PermissionsResponse;
      const former = this.#of(token)?.read ?? [];
      this.#set(token, { hash, read: Read, register: Register, expiresMs: ExpiresMs, revision: Revision }, nowMs);
      if (!former.every(this.allowed(token, 'read'))) this.#onWithdrawn(token);
    }
  }

  #of(token: string | undefined): TokenPermissions | undefined {
    return token === undefined ? undefined : this.#entries.get(hashOf(token))?.permissions;
  }

  #use(token: string): TokenPermissions | undefined {
    const known = this.#of(token);
    if (known !== undefined) this.#set(token, known);
    return known;
  }

  #set(token: string, permissions: TokenPermissions, nowMs?: number): void {
    const listedMs = nowMs ?? this.#entries.get(permissions.hash)?.listedMs ?? -Infinity;
    this.#entries.delete(permissions.hash);
    this.#entries.set(permissions.hash, { permissions, token, listedMs });
    while (this.#entries.size > agentLimits.knownTokensMax) this.#evict();
  }

  /** Invalid tokens go first, since any caller can make up enough of them to displace all valid ones. */
  #evict(): void {
    let oldest: string | undefined;
    for (const [hash, { permissions }] of this.#entries) {
      if (permissions.isInvalid === true) return void this.#entries.delete(hash);
      oldest ??= hash;
    }
    if (oldest !== undefined) this.#entries.delete(oldest);
  }
}

function hashOf(token: string): string {
  return createHash('sha256').update(token).digest('base64url');
}
