import type { ChangeEvent } from '../state-machine/types.ts';
import type { LogUser } from './change-log.ts';
import { ChangeLog } from './change-log.ts';
import type { Scope } from './scope.ts';
import { instanceKey, serviceKey } from './scope.ts';

/** When the logs are too large, this part of the limit is freed. */
const freedPart = 1 / 8;
/** Approximate bytes of a change in a batch besides the instance. */
const eventOverheadBytes = 24;

/**
 * The change logs of all services and namespaces with slow readers. A watch with a prefix uses the log of its
 * namespace. Each change costs two lookups, and one entry in each log that exists.
 */
export class ChangeLogs {
  readonly #bytesMax: number;
  readonly #logs = new Map<string, ChangeLog>();
  #notedTo: number;
  #bytes = 0;

  constructor(bytesMax: number, notedTo: number) {
    this.#bytesMax = bytesMax;
    this.#notedTo = notedTo;
  }

  /** All changes up to this revision are recorded. A new log has the changes after it. */
  get notedTo(): number {
    return this.#notedTo;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#logs.size;
  }

  /** Keeps changes for the user from now on, starting at `notedTo` or earlier if the log exists. */
  need(user: LogUser, scope: Scope): ChangeLog {
    if (user.log !== undefined) return user.log;
    const key = logKey(scope);
    let log = this.#logs.get(key);
    if (log === undefined) this.#logs.set(key, (log = new ChangeLog(key, this.#notedTo)));
    log.users.add(user);
    user.log = log;
    return log;
  }

  /** Does nothing if the user has no log. */
  release(user: LogUser): void {
    const { log } = user;
    if (log === undefined) return;
    user.log = undefined;
    log.users.delete(user);
    if (log.users.size === 0) this.#drop(log);
  }

  /** Records the changes of a turn, up to `revision`. */
  note(events: readonly ChangeEvent[], revision: number): void {
    this.#notedTo = revision;
    if (this.#logs.size === 0) return;
    for (const event of events) {
      const { namespace, service, id } = event.name;
      const bytes = eventOverheadBytes + (event.kind === 'put' ? event.view.length : service.length + id.length);
      this.#note(serviceKey(namespace, service), id, event.revision, bytes);
      this.#note(namespaceKey(namespace), instanceKey(service, id), event.revision, bytes);
    }
    if (this.#bytes > this.#bytesMax) this.#makeSpace();
  }

  /** The changes up to `revision` are unknown, so all logs are dropped. */
  restart(revision: number): void {
    for (const log of this.#logs.values()) this.#lose(log);
    this.#notedTo = revision;
  }

  #note(key: string, changed: string, revision: number, bytes: number): void {
    const log = this.#logs.get(key);
    if (log === undefined) return;
    const before = log.bytes;
    log.note(changed, revision, bytes);
    this.#bytes += log.bytes - before;
  }

  /** Drops the largest logs first: few watches use them, or a snapshot costs about as much as the changes. */
  #makeSpace(): void {
    const bySize = [...this.#logs.values()].toSorted((a, b) => b.bytes - a.bytes);
    for (const log of bySize) {
      if (this.#bytes <= this.#bytesMax * (1 - freedPart)) return;
      this.#lose(log);
    }
  }

  #lose(log: ChangeLog): void {
    for (const user of log.users) user.log = undefined;
    log.users.clear();
    this.#drop(log);
  }

  #drop(log: ChangeLog): void {
    this.#logs.delete(log.key);
    this.#bytes -= log.bytes;
  }
}

function logKey({ namespace, service }: Scope): string {
  return service === '' ? namespaceKey(namespace) : serviceKey(namespace, service);
}

function namespaceKey(namespace: string): string {
  return serviceKey(namespace, '');
}
