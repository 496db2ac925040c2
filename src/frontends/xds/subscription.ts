import { xdsLimits } from './limits.ts';
import { type Resource, type ResourceType, tooManyNames, type XdsRequest, type XdsResponse } from './messages.ts';

/** Where one resource comes from. */
export interface ResourceReader {
  /** Returns undefined if the resource does not exist, or null if the client must keep its current version. */
  read(): Uint8Array | undefined | null;
  leave?(): void;
}

export interface SubscriptionOptions {
  readonly type: ResourceType;
  readonly isDelta: boolean;
  /** The resource names that a wildcard subscription covers. */
  readonly wildcard: readonly string[];
  /** @param onChange To be called when the resource may have changed. */
  readonly open: (name: string, onChange: () => void) => ResourceReader;
  /** A resource may have changed. */
  readonly onDue: () => void;
  /** This turn of the event loop has no time left. */
  readonly isOutOfTime: () => boolean;
}

/** Minimum resources per response even when the time slice is used up, so small subscriptions are not split. */
const sliceNamesMin = 8;

/** A resource as of a revision. */
interface SentResource {
  readonly body: Uint8Array;
  readonly revision: number;
}

interface Wanted {
  readonly reader: ResourceReader;
  sent: SentResource | undefined;
  accepted: SentResource | undefined;
  /** It was read at least once since the client subscribed. */
  isRead: boolean;
}

/**
 * A client's subscription to one resource type, and the versions it has. One response is in flight at a time, and the
 * next uses the latest state, so a slow client gets fewer responses and no backlog builds up.
 */
export class Subscription {
  readonly #options: SubscriptionOptions;
  readonly #wanted = new Map<string, Wanted>();
  /** Names whose resources may differ from what was sent. */
  readonly #due = new Set<string>();
  /** The names that the client requested; `*` is the wildcard. */
  #named = new Set<string>();
  /** Until a client requests a name, an empty list means the wildcard. */
  #hasNamed = false;
  #isFirst = true;
  #nonce = '';
  /** The resources in the response that awaits an ACK or NACK. */
  #awaited: readonly Wanted[] | undefined;
  #owesResponse = false;

  constructor(options: SubscriptionOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#wanted.size;
  }

  /** The client is waiting for newly requested resources. */
  get owesResponse(): boolean {
    return this.#owesResponse;
  }

  /** `next` may have a response. */
  get isDue(): boolean {
    return this.#awaited === undefined && (this.#owesResponse || this.#due.size > 0);
  }

  /** Returns whether the request rejects the last response. Throws RollcallError for too many names. */
  take(request: XdsRequest): boolean {
    const isVerdict = this.#awaited !== undefined && request.nonce === this.#nonce;
    const isRejected = isVerdict && request.rejection !== undefined;
    if (isVerdict && !isRejected) for (const wanted of this.#awaited ?? []) wanted.accepted = wanted.sent;
    if (isVerdict) this.#awaited = undefined;
    if (this.#options.isDelta) this.#change(request);
    // Ignore a request with a stale nonce: the client repeats its names in the next ACK or NACK.
    else if (this.#nonce === '' || request.nonce === this.#nonce) this.#want(new Set(request.names));
    this.#isFirst = false;
    return isRejected;
  }

  /** Every resource may have changed. */
  review(): void {
    for (const name of this.#wanted.keys()) this.#due.add(name);
  }

  /** The updates that the client needs as of `revision`. A rejected resource is not resent until it changes. */
  next(revision: number, nonce: string): Pick<XdsResponse, 'removed' | 'resources'> | undefined {
    const { isDelta, type } = this.#options;
    const { changed, removed } = this.#changes(revision);
    // These responses carry the full state: the client deletes omitted resources.
    const isWhole = !isDelta && (type === 'cluster' || type === 'listener');
    const isAwaited = this.#owesResponse && (isWhole || (isDelta && this.#nonce === '' && this.#isWildcard()));
    this.#owesResponse &&= this.#due.size > 0 && this.#hasUnread();
    if (changed.length === 0 && !isAwaited && !(isDelta && removed.length > 0)) return undefined;
    const reported = isWhole ? [...this.#wanted] : changed;
    this.#nonce = nonce;
    this.#awaited = reported.map(([, wanted]) => wanted);
    return {
      resources: reported.flatMap(([name, { sent }]): Resource[] => (sent ? [{ name, body: sent.body }] : [])),
      removed,
    };
  }

  /** The revision up to which the client has accepted a resource. @param revision The applied revision. */
  acknowledged(name: string, revision: number): number {
    const { accepted, reader, sent } = this.#wanted.get(name) ?? {};
    if (accepted === undefined) return 0;
    if (this.#due.size > sliceNamesMin && this.#due.has(name) && this.#options.isOutOfTime()) return accepted.revision;
    return accepted === sent && isSame(reader?.read(), accepted.body) ? revision : accepted.revision;
  }

  close(): void {
    for (const { reader } of this.#wanted.values()) reader.leave?.();
    this.#wanted.clear();
    this.#due.clear();
  }

  #changes(revision: number): { changed: (readonly [string, Wanted])[]; removed: string[] } {
    const changed: (readonly [string, Wanted])[] = [];
    const removed: string[] = [];
    let bytes = 0;
    let count = 0;
    for (const name of this.#due) {
      if (this.#isFull(count++, bytes)) break;
      this.#due.delete(name);
      const wanted = this.#wanted.get(name);
      if (wanted === undefined) continue;
      wanted.isRead = true;
      const body = wanted.reader.read();
      if (body === null || isSame(body, wanted.sent?.body)) continue;
      if (body === undefined) {
        if (this.#owesResponse) removed.push(name);
        continue;
      }
      wanted.sent = { body, revision };
      changed.push([name, wanted]);
      bytes += body.length;
    }
    return { changed, removed };
  }

  /** Only endpoints take time, and only they may be spread over several responses. */
  #isFull(count: number, bytes: number): boolean {
    const { isOutOfTime, type } = this.#options;
    return type === 'endpoint' && (bytes > xdsLimits.responseBytesMax || (isOutOfTime() && count >= sliceNamesMin));
  }

  #hasUnread(): boolean {
    return [...this.#due].some((name) => this.#wanted.get(name)?.isRead === false);
  }

  #change({ names, unsubscribed }: XdsRequest): void {
    if (!this.#isFirst && names.length + unsubscribed.length === 0) return;
    const named = new Set([...this.#named, ...names]);
    if (this.#isWildcard() && !this.#isFirst) named.add('*');
    for (const name of unsubscribed) named.delete(name);
    this.#hasNamed ||= unsubscribed.length > 0;
    this.#want(named);
    // A client that subscribes again may have dropped the resource.
    for (const name of names) {
      const wanted = this.#wanted.get(name);
      if (wanted === undefined) continue;
      wanted.sent = undefined;
      wanted.isRead = false;
      this.#due.add(name);
      this.#owesResponse = true;
    }
  }

  #isWildcard(): boolean {
    const { type } = this.#options;
    return (type === 'cluster' || type === 'listener') && (!this.#hasNamed || this.#named.has('*'));
  }

  #want(named: Set<string>): void {
    this.#named = named;
    this.#hasNamed ||= named.size > 0;
    const names = new Set([...named, ...(this.#isWildcard() ? this.#options.wildcard : [])]);
    names.delete('*');
    if (names.size > xdsLimits.namesMax) throw tooManyNames();
    this.#owesResponse ||= this.#isFirst;
    for (const [name, { reader }] of this.#wanted) {
      if (names.has(name)) continue;
      reader.leave?.();
      this.#wanted.delete(name);
      this.#due.delete(name);
    }
    for (const name of names) {
      if (this.#wanted.has(name)) continue;
      const reader = this.#options.open(name, () => {
        this.#due.add(name);
        this.#options.onDue();
      });
      this.#wanted.set(name, { reader, sent: undefined, accepted: undefined, isRead: false });
      this.#due.add(name);
      this.#owesResponse = true;
    }
  }
}

function isSame(one: Uint8Array | undefined | null, other: Uint8Array | undefined): boolean {
  return one !== undefined && one !== null && other !== undefined && Buffer.compare(one, other) === 0;
}
