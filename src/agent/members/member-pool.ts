import { must } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { agentHeaders } from '../../frontends/consul/agent-protocol.ts';
import { ServerError } from '../../frontends/consul/request.ts';
import { messageOf } from '../log.ts';
import { hasLeader, type MemberRequest, type MemberResponse, type Transport } from './transport.ts';

export interface SendOptions {
  /** The request must not be applied twice. */
  readonly isAtMostOnce?: boolean;
  /** For a blocking query. Its path must have a query, without `wait`. */
  readonly waitMs?: number | undefined;
  /** How long to retry after every member has failed once. Default: until 8 s have passed without a leader. */
  readonly retryMs?: number | undefined;
  readonly signal?: AbortSignal;
}

/** No member has served the request. */
export class Unavailable extends ServerError {}

type ResponseListener = (request: MemberRequest, response: MemberResponse) => void;

interface Call {
  readonly member: URL;
  readonly startMs: number;
  readonly abort: AbortController;
  /** The time at which the request fails, regardless of the member's state. */
  readonly deadlineMs: () => number;
  mayRepeat: boolean;
}

/** As on the members: a lock holder must learn of a partition within the default `LockDelay`. */
const leaderlessMsMax = 8_000;
/** Members retry a write for 10 s, and may hold it as long while they start. */
const responseMsMax = 25_000;
const pauseMs = { min: 100, max: 1_000 };
const reviewEveryMs = 500;
const pingEveryMs = 1_500;
const preferredProbeMs = 30_000;
const pingTimeoutMs = 2_500;
/** A member whose state is older is probably cut off. */
const ageMsMax = 4_000;
const notApplied: ReadonlySet<unknown> = new Set([
  'NO_LEADER',
  'NOT_PROPOSED',
  'NOT_SERVING',
  'MEMBER_BEHIND',
  'MEMBER_FENCED',
]);

/** Sends requests to one member, and moves to the next when it fails. Returns to a preferred one that works again. */
export class MemberPool {
  readonly #members: readonly URL[];
  /** How many of the first members are preferred. */
  readonly #preferred: number;
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #calls = new Set<Call>();
  readonly #nextPingMs = new Map<URL, number>();
  /** When each member last served a request while it had a leader. */
  readonly #servedMs = new Map<URL, number>();
  #onResponse: ResponseListener = () => undefined;
  #current = 0;
  /** When a member was last known to have a leader. */
  #leaderSeenMs = -Infinity;
  #isDown = false;
  #isClosed = false;
  #review: Timer | undefined;
  #probe: Timer | undefined;

  constructor(members: readonly URL[], transport: Transport, clock: Clock, preferred: readonly URL[] = []) {
    this.#members = [...preferred, ...members.filter(({ href }) => !preferred.some((each) => each.href === href))];
    this.#preferred = preferred.length;
    this.#transport = transport;
    this.#clock = clock;
  }

  /** Whether a request has used up its retries, and none has reached a leader since. */
  get isDown(): boolean {
    return this.#isDown;
  }

  /** Sets the listener that sees each response before its caller does. */
  onResponse(listener: ResponseListener): void {
    this.#onResponse = listener;
  }

  /** @throws Unavailable */
  async send(request: MemberRequest, options: SendOptions = {}): Promise<MemberResponse> {
    const { isAtMostOnce = false, retryMs, signal, waitMs } = options;
    const clock = this.#clock;
    const startMs = clock.monotonicMs();
    const endMs = startMs + (waitMs ?? 0);
    const leaderDeadlineMs = (): number => Math.max(startMs, Math.min(this.#leaderSeenMs, endMs)) + leaderlessMsMax;
    const deadlineMs = waitMs !== undefined && retryMs === undefined ? leaderDeadlineMs : () => endMs + responseMsMax;
    const first = this.#current;
    for (let tried = 1; ; tried++) {
      if (this.#isClosed || signal?.aborted === true) throw new Unavailable('The request was cancelled');
      const member = must(this.#members[(first + tried - 1) % this.#members.length], 'a member');
      const call = { member, startMs: clock.monotonicMs(), abort: new AbortController(), deadlineMs, mayRepeat: true };
      const wait = waitMs === undefined ? '' : `&wait=${Math.max(1, Math.ceil(endMs - call.startMs))}ms`;
      const result = await this.#attempt(call, { ...request, path: request.path + wait }, isAtMostOnce, signal);
      if (typeof result !== 'string') {
        this.#onResponse(request, result);
        return result;
      }
      const failure = `${member.host}: ${result}`;
      if (!call.mayRepeat) throw new Unavailable(`The write may still be applied; read before you retry (${failure})`);
      const nowMs = clock.monotonicMs();
      const isRoundOver = tried % this.#members.length === 0;
      if (retryMs === undefined && nowMs >= leaderDeadlineMs()) this.#isDown = true;
      const isOver = retryMs === undefined ? this.#isDown : nowMs >= startMs + retryMs;
      if ((isRoundOver && isOver) || nowMs >= deadlineMs()) {
        // Consul's clients look for the first three words.
        throw new Unavailable(`No cluster leader: no member can serve the request (${failure})`);
      }
      const ms = Math.min(pauseMs.max, (pauseMs.min * tried) / this.#members.length);
      if (isRoundOver) await new Promise<void>((resolve) => clock.setTimer(ms, resolve));
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#review?.cancel();
    this.#probe?.cancel();
    for (const { abort } of this.#calls) abort.abort('the agent is stopping');
    this.#transport.close();
  }

  /** Resolves with the response, or with the reason why the member has failed. */
  async #attempt(
    call: Call,
    request: MemberRequest,
    isAtMostOnce: boolean,
    cancelled: AbortSignal | undefined,
  ): Promise<MemberResponse | string> {
    const { abort, member } = call;
    const { signal } = abort;
    const cancel = (): void => abort.abort('cancelled');
    cancelled?.addEventListener('abort', cancel);
    this.#calls.add(call);
    this.#scheduleReview();
    try {
      const onSent = isAtMostOnce ? (): void => void (call.mayRepeat = false) : undefined;
      const response = await this.#transport.send(member, { signal, onSent, ...request });
      const reason = response.headers[agentHeaders.reason];
      if (hasLeader(response)) {
        this.#isDown = false;
        this.#servedMs.set(member, this.#clock.monotonicMs());
      }
      // After a stall, a member may find that a request is late before it reads it.
      if (notApplied.has(reason) || response.status === 408) call.mayRepeat = true;
      else if (reason !== 'OUTCOME_UNKNOWN') return response;
      this.#leave(member);
      return response.body.toString() || `status ${response.status}`;
    } catch (error) {
      if (cancelled?.aborted !== true) this.#leave(member);
      return messageOf(signal.aborted ? signal.reason : error);
    } finally {
      this.#calls.delete(call);
      cancelled?.removeEventListener('abort', cancel);
    }
  }

  #leave(member: URL): void {
    if (this.#members[this.#current] === member) this.#current = (this.#current + 1) % this.#members.length;
    this.#scheduleProbe(0);
  }

  #scheduleProbe(position: number): void {
    if (this.#isClosed || this.#preferred === 0 || this.#current < this.#preferred) return;
    this.#probe ??= this.#clock.setTimer(preferredProbeMs, () => void this.#probePreferred(position));
  }

  /** Blocking queries in flight stay on their member. Only new requests go to the preferred one. */
  async #probePreferred(position: number): Promise<void> {
    const response = await this.#requestStatus(must(this.#members[position], 'a member'));
    this.#probe = undefined;
    if (ageMsOf(response) <= ageMsMax) this.#current = position;
    this.#scheduleProbe((position + 1) % this.#preferred);
  }

  /** Resolves with undefined if the member does not respond in time. */
  async #requestStatus(member: URL): Promise<MemberResponse | undefined> {
    const timeout = new AbortController();
    const timer = this.#clock.setTimer(pingTimeoutMs, () => timeout.abort());
    const ping = { method: 'GET', path: 'status/leader?stale', token: undefined, signal: timeout.signal };
    const response = await this.#transport.send(member, ping).catch(() => undefined);
    timer.cancel();
    return response;
  }

  /** A waiting request cannot tell a quiet member from a dead one, so members with such requests are pinged. */
  #scheduleReview(): void {
    this.#review ??= this.#clock.setTimer(reviewEveryMs, () => {
      this.#review = undefined;
      const nowMs = this.#clock.monotonicMs();
      for (const { abort, deadlineMs, member, startMs } of this.#calls) {
        const pingMs = Math.max(startMs + reviewEveryMs / 2, this.#nextPingMs.get(member) ?? 0);
        if (nowMs >= deadlineMs()) abort.abort('timeout');
        else if (nowMs >= pingMs) void this.#ping(member);
      }
      if (this.#calls.size > 0) this.#scheduleReview();
    });
  }

  async #ping(member: URL): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    this.#nextPingMs.set(member, Infinity);
    const response = await this.#requestStatus(member);
    this.#nextPingMs.set(member, startMs + pingEveryMs);
    const ageMs = ageMsOf(response);
    const isAlive = ageMs < Infinity;
    this.#leaderSeenMs = Math.max(this.#leaderSeenMs, startMs - ageMs);
    // Repeating the requests of a member that is only slow would add to an overload.
    const isSlow = response === undefined && (this.#servedMs.get(member) ?? 0) > startMs + pingTimeoutMs / 2;
    if (ageMs <= ageMsMax || isSlow) return;
    this.#leave(member);
    for (const call of this.#calls) {
      if (call.member === member && call.mayRepeat) call.abort.abort(isAlive ? 'it has no leader' : 'no response');
    }
  }
}

/** A member that rejects the agent's credentials is alive, and fails its own queries if it has no leader. */
function ageMsOf(response: MemberResponse | undefined): number {
  if (response === undefined || response.status >= 500) return Infinity;
  return Number(response.headers['x-consul-lastcontact'] ?? 0);
}
