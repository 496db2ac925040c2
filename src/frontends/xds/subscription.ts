import { xdsBounds } from './bounds.ts';
import { type Resource, type ResourceType, tooManyNames, type XdsRequest, type XdsResponse } from './messages.ts';

/** Where one resource comes from. */
export interface ResourceReader {
  /** Undefined: there is none. Null: the client must keep what it has. */
  read(): Uint8Array | undefined | null;
  leave?(): void;
}

export interface SubscriptionOptions {
  readonly type: ResourceType;
  readonly isDelta: boolean;
  /** What a client gets that asks for all resources. */
  readonly wildcard: readonly string[];
  /** @param onChange To be called when the resource may have changed. */
  readonly open: (name: string, onChange: () => void) => ResourceReader;
  /** A resource may have changed. */
  readonly onDue: () => void;
  /** This turn of the event loop has no time left. */
  readonly isOutOfTime: () => boolean;
}

/** Endpoints that a response has even without time, so that small subscriptions get all of theirs together. */
const sliceNamesMin = 8;

/** A resource as of a revision. */
interface Told {
  readonly body: Uint8Array;
  readonly revision: number;
}

interface Wanted {
  readonly reader: ResourceReader;
  sent: Told | undefined;
  accepted: Told | undefined;
  /** It was read at least once since the client subscribed. */
  isRead: boolean;
}

/**
 * The resources of one type that a client wants, and what it has of them. One response is under way at a time, and the
 * next one has the state of its own time: a slow client gets fewer responses, and nothing piles up.
 */
export class Subscription {
  readonly #options: SubscriptionOptions;
  readonly #wanted = new Map<string, Wanted>();
  /** Names whose resources may differ from what was sent. */
  readonly #due = new Set<string>();
  /** As the client has named them; `*` stands for all. */
  #named = new Set<string>();
  /** Until a client names something, no name means all. */
  #hasNamed = false;
  #isFirst = true;
  #nonce = '';
  /** What the response has that waits for the client's verdict. */
  #awaited: readonly Wanted[] | undefined;
  #owesAnswer = false;

  constructor(options: SubscriptionOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#wanted.size;
  }

  /** The client has asked for something new, and waits. */
  get owesAnswer(): boolean {
    return this.#owesAnswer;
  }

  /** `next` may have a response. */
  get isDue(): boolean {
    return this.#awaited === undefined && (this.#owesAnswer || this.#due.size > 0);
  }

  /** Returns whether the request rejects the last response. Throws RollcallError for too many names. */
  take(request: XdsRequest): boolean {
    const isVerdict = this.#awaited !== undefined && request.nonce === this.#nonce;
    const isRejected = isVerdict && request.rejection !== undefined;
    if (isVerdict && !isRejected) for (const wanted of this.#awaited ?? []) wanted.accepted = wanted.sent;
    if (isVerdict) this.#awaited = undefined;
    if (this.#options.isDelta) this.#change(request);
    // A request that a response has overtaken: the client repeats its names with the verdict on that.
    else if (this.#nonce === '' || request.nonce === this.#nonce) this.#want(new Set(request.names));
    this.#isFirst = false;
    return isRejected;
  }

  /** Every resource may have changed. */
  review(): void {
    for (const name of this.#wanted.keys()) this.#due.add(name);
  }

  /** What the client lacks, as of `revision`. What it has rejected is not sent again until it changes. */
  next(revision: number, nonce: string): Pick<XdsResponse, 'removed' | 'resources'> | undefined {
    const { isDelta, type } = this.#options;
    const { changed, removed } = this.#changes(revision);
    // Here a response is the whole state: what it leaves out is deleted.
    const isWhole = !isDelta && (type === 'cluster' || type === 'listener');
    const isAwaited = this.#owesAnswer && (isWhole || (isDelta && this.#nonce === '' && this.#isWildcard()));
    this.#owesAnswer &&= this.#due.size > 0 && this.#hasUnread();
    if (changed.length === 0 && !isAwaited && !(isDelta && removed.length > 0)) return undefined;
    const told = isWhole ? [...this.#wanted] : changed;
    this.#nonce = nonce;
    this.#awaited = told.map(([, wanted]) => wanted);
    return {
      resources: told.flatMap(([name, { sent }]): Resource[] => (sent ? [{ name, body: sent.body }] : [])),
      removed,
    };
  }

  /** Up to which revision the client has accepted a resource. @param revision Of the applied state. */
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
        if (this.#owesAnswer) removed.push(name);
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
    return type === 'endpoint' && (bytes > xdsBounds.responseBytesMax || (isOutOfTime() && count >= sliceNamesMin));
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
      this.#owesAnswer = true;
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
    if (names.size > xdsBounds.namesMax) throw tooManyNames();
    this.#owesAnswer ||= this.#isFirst;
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
      this.#owesAnswer = true;
    }
  }
}

function isSame(one: Uint8Array | undefined | null, other: Uint8Array | undefined): boolean {
  return one !== undefined && one !== null && other !== undefined && Buffer.compare(one, other) === 0;
}
