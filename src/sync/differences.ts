import { originOf } from '../domain/instances/copy-marks.ts';
import {
  type Copy,
  type SourceRecord,
  isUnusable,
  type SourceUpdate,
  type RejectedCopy,
  type Target,
  type Unusable,
} from './connector.ts';
import type { ServiceNames } from './names.ts';
import { originalIn } from './registries/exported-copies.ts';
import type { LeftOut } from '../domain/sync-status.ts';

const namedMax = 5;

/** Copies of one service whose originals the source does not show. */
export interface Orphans {
  readonly service: string;
  /** The source has reported the removal, or the original can no longer be copied. */
  readonly removed: readonly Copy[];
  /** Only missing from a list. */
  readonly missing: readonly Copy[];
  /** The service has no other copy. */
  readonly areLast: boolean;
  /** The source still lists a callable instance of the service. */
  readonly isServed: boolean;
  /** The number of copies created since the last call to `orphans`. */
  readonly created: number;
}

/** One service of the target. */
interface Mirrored {
  /** Keyed by source name, since two source names may map to one target name. */
  readonly found: Map<string, readonly SourceRecord[]>;
  wanted: Map<string, Copy>;
  unusable: readonly Unusable[];
  readonly present: Map<string, Copy>;
  /** Not tried again until the original changes, or the target is read again. */
  readonly rejected: Map<string, RejectedCopy>;
  /** Ids of existing copies that can be removed immediately. */
  readonly removed: Set<string>;
  /** Rejected removals, which are not tried again until the target is read again. */
  readonly stuck: Map<string, RejectedCopy>;
  /** The id of each original's copy, by the original's id. */
  originals: ReadonlyMap<string | undefined, string>;
  /** The id of each copy, including omitted ones, by the original's id as `originalIn` reads it. */
  readonly marked: Map<string, string>;
  created: number;
}

/** Diffs the source against the target incrementally, in time proportional to the changes. */
export class Differences {
  readonly #names: ServiceNames;
  readonly #target: Pick<Target, 'copyOf' | 'harmful' | 'hasPureCopyOf' | 'merge'>;
  /** By the name in the target. */
  readonly #services = new Map<string, Mirrored>();
  /** The names of services that may differ. */
  readonly #open = new Set<string>();
  #cluster = '';
  #copies = 0;
  #withdrawals = 0;

  constructor(names: ServiceNames, target: Pick<Target, 'copyOf' | 'harmful' | 'hasPureCopyOf' | 'merge'>) {
    this.#names = names;
    this.#target = target;
  }

  get copies(): number {
    return this.#copies;
  }

  /** Counts the callable copies that were removed or made uncallable. */
  get withdrawals(): number {
    return this.#withdrawals;
  }

  get present(): readonly Copy[] {
    return [...this.#services.values()].flatMap(({ present }) => [...present.values()]);
  }

  /** Copies whose removal the target rejects. */
  get stuck(): readonly RejectedCopy[] {
    return [...this.#open].flatMap((name) => [...this.#service(name).stuck.values()]);
  }

  /** The services that are selected by their full names, and that the source lacks. */
  get absent(): readonly string[] {
    const names = this.#names;
    return names.named.filter((name) => names.wants(name) && !this.#services.get(names.of(name))?.found.size);
  }

  /** Hints for selected services that the source lacks. */
  get notFound(): readonly string[] {
    const names = this.#names;
    if (names.exact === undefined) {
      const isEmpty = [...this.#services.values()].every(({ found }) => found.size === 0);
      return isEmpty ? [`no instance of a selected service was found; check ${names.settings}`] : [];
    }
    const { absent } = this;
    if (absent.length === 0) return [];
    const more = absent.length > namedMax ? ` and ${absent.length - namedMax} more` : '';
    return [`no instance of ${absent.slice(0, namedMax).join(', ')}${more} was found; check ${names.settings}`];
  }

  /** The number of copies that the target should have. */
  get wanted(): number {
    return [...this.#services.values()].reduce((sum, { wanted }) => sum + wanted.size, 0);
  }

  /** The names of services with copies. */
  get services(): readonly string[] {
    return [...this.#services].flatMap(([name, { present }]) => (present.size > 0 ? name : [])).sort();
  }

  get leftOut(): readonly LeftOut[] {
    return [...this.#services].flatMap(([service, { rejected, unusable }]) => [
      ...unusable.map(({ id, original = id, reason }) => ({ service, id: original, reason })),
      ...Array.from(rejected.values(), ({ copy, reason }) => ({ service, id: copy.original ?? copy.id, reason })),
    ]);
  }

  /** How many of `leftOut` should have a copy. */
  get failures(): number {
    const intended = [...this.#services.values()].flatMap(({ unusable }) => unusable.filter((each) => each.isIntended));
    return this.leftOut.length - intended.length;
  }

  /** Applies an update from the source. */
  take({ kind, services }: SourceUpdate): void {
    const changed = new Set<string>();
    for (const [name, { found }] of kind === 'events' ? [] : this.#services) {
      for (const from of found.keys()) if (!services.has(from) && found.delete(from)) changed.add(name);
    }
    for (const [from, all] of services) {
      if (!this.#names.wants(from)) continue;
      const name = this.#names.of(from);
      const { found } = this.#service(name);
      if (found.get(from) === all) continue;
      if (all.length === 0) found.delete(from);
      else found.set(from, all);
      changed.add(name);
    }
    for (const name of changed) this.#translate(name, kind === 'events');
  }

  /** Replaces the known target state with these copies. @param cluster The id of this sync's cluster. */
  read(copies: readonly Copy[], cluster: string = ''): void {
    this.#cluster = cluster;
    for (const { present, rejected, stuck } of this.#services.values()) {
      stuck.clear();
      present.clear();
      rejected.clear();
    }
    for (const copy of copies) this.#service(copy.service).present.set(copy.id, copy);
    this.#copies = copies.length;
    for (const [name, { unusable }] of this.#services) {
      // Copies in Kubernetes depend on the Services, and the winner of a name collision on the present copies.
      if (this.#target.hasPureCopyOf === true && unusable.length === 0) this.#open.add(name);
      else this.#translate(name, false);
    }
  }

  /** The target has lost these copies. */
  forgotten(copies: readonly Copy[]): void {
    for (const { id, service } of copies) {
      const { present, stuck } = this.#service(service);
      if (present.delete(id)) this.#copies -= 1;
      stuck.delete(id);
      this.#open.add(service);
    }
  }

  toWrite(): readonly Copy[] {
    return [...this.#open].flatMap((name) => {
      const { present, rejected, wanted } = this.#service(name);
      const differs = ({ content, id }: Copy): boolean =>
        present.get(id)?.content !== content && rejected.get(id)?.copy.content !== content;
      return [...wanted.values()].filter(differs);
    });
  }

  /** @returns The copies that were accepted. */
  written(copies: readonly Copy[], rejections: readonly RejectedCopy[]): readonly Copy[] {
    for (const rejection of rejections)
      this.#service(rejection.copy.service).rejected.set(rejection.copy.id, rejection);
    const accepted = copies.filter((copy) => this.#service(copy.service).rejected.get(copy.id)?.copy !== copy);
    for (const copy of accepted) {
      const service = this.#service(copy.service);
      service.rejected.delete(copy.id);
      if (!service.present.has(copy.id)) {
        service.created += 1;
        this.#copies += 1;
      }
      if (service.present.get(copy.id)?.isCallable === true && !copy.isCallable) this.#withdrawals += 1;
      service.present.set(copy.id, copy);
    }
    return accepted;
  }

  /** Call it after `toWrite`, which then omits the services without orphans. */
  orphans(): readonly Orphans[] {
    return [...this.#open].flatMap((name) => {
      const service = this.#service(name);
      const { created, found, present, rejected, removed, stuck, wanted } = service;
      service.created = 0;
      // If the target rejects the update that makes a copy uncallable, remove the copy instead.
      const isOutdated = ({ id, isCallable }: Copy): boolean =>
        isCallable && rejected.get(id)?.copy.isCallable === false;
      const isKnown = !service.unusable.some(({ id, isUnreadable }) => isUnreadable && id === '*');
      const isOrphan = (copy: Copy): boolean => (isKnown && !wanted.has(copy.id)) || isOutdated(copy);
      for (const [id, { copy }] of stuck) if (!isOrphan(copy)) stuck.delete(id);
      const all = [...present.values()].filter(isOrphan);
      if (all.length > 0) {
        const untried = all.filter(({ id }) => !stuck.has(id));
        // Drains no longer reach these copies.
        const isDeselected = found.size === 0 && this.#names.isNoLongerExported(name);
        const isCertain = (copy: Copy): boolean =>
          isDeselected || removed.has(copy.id) || isOutdated(copy) || this.isSuperseded(copy);
        return {
          service: name,
          removed: untried.filter(isCertain),
          missing: untried.filter((copy) => !isCertain(copy)),
          areLast: all.length === present.size,
          isServed: [...present.values()].some((copy) => copy.isCallable && !isOrphan(copy)),
          created,
        };
      }
      removed.clear();
      this.#open.delete(name);
      if (found.size + present.size === 0) this.#services.delete(name);
      return [];
    });
  }

  /** Whether the original of an unwanted copy is copied in another way now, for example at another address. */
  isSuperseded(copy: Copy): boolean {
    const { cluster, original, service } = copy;
    const { marked, originals, rejected } = this.#service(service);
    // Where the id names the cluster, a take-over cannot change a copy in place, and no drain would reach it.
    const successor = cluster === this.#cluster ? undefined : marked.get(originalIn(copy) ?? '');
    const id = successor ?? originals.get(original);
    return id !== undefined && !rejected.has(id);
  }

  /** @returns The copies that are gone. */
  removed(copies: readonly Copy[], rejections: readonly RejectedCopy[]): readonly Copy[] {
    for (const each of rejections) {
      const { removed, stuck } = this.#service(each.copy.service);
      stuck.set(each.copy.id, each);
      removed.add(each.copy.id);
    }
    const gone = copies.filter(({ id, service }) => !this.#service(service).stuck.has(id));
    this.#withdrawals += gone.filter(({ isCallable }) => isCallable).length;
    this.forgotten(gone);
    return gone;
  }

  #service(name: string): Mirrored {
    let service = this.#services.get(name);
    if (service === undefined) {
      const maps = { found: new Map(), wanted: new Map(), present: new Map(), rejected: new Map(), marked: new Map() };
      service = { ...maps, unusable: [], removed: new Set(), stuck: new Map(), originals: new Map(), created: 0 };
      this.#services.set(name, service);
    }
    return service;
  }

  /** @param isReported The source has reported each removal since the last time. */
  #translate(name: string, isReported: boolean): void {
    const service = this.#service(name);
    const { present, rejected, removed } = service;
    const candidates = [...service.found]
      .map(([from, all]) => ({ from, copies: this.#copiesOf(name, from, all) }))
      .filter(({ copies }) => copies.length > 0);
    // On a name collision, prefer the service that already has copies in use.
    const rankOf = ({ copies, from }: (typeof candidates)[number]): number =>
      copies.some(({ id }) => present.has(id)) ? 0 : from === name ? 1 : 2;
    const [first, ...others] = candidates.sort((a, b) => rankOf(a) - rankOf(b) || (a.from < b.from ? -1 : 1));
    const unusable: Unusable[] = others.flatMap(({ copies, from }) => {
      const reason = `${from} and ${first?.from} both become ${name}; give one of them another name by \`rename\``;
      return copies.map((each) => ({ ...each, reason }));
    });
    const wanted = new Map<string, Copy>();
    service.marked.clear();
    for (const each of first?.copies ?? []) {
      const original = originalIn(each);
      if (original !== undefined) service.marked.set(original, each.id);
      const known = wanted.get(each.id);
      if (isUnusable(each)) {
        if (each.reason !== '') unusable.push(each);
        removed.add(each.id);
      } else if (known === undefined) wanted.set(each.id, each);
      else if (this.#target.merge) wanted.set(each.id, this.#target.merge(known, each));
      else
        unusable.push({ ...each, reason: `its copy would have the same id as that of ${known.original}: ${each.id}` });
    }
    for (const { id } of this.#target.harmful?.([...wanted.values()]) ?? []) {
      wanted.delete(id);
      removed.add(id);
    }
    const isComplete = isReported && !unusable.some(({ isUnreadable }) => isUnreadable);
    if (isComplete) for (const id of service.wanted.keys()) removed.add(id);
    service.originals = new Map(first?.copies.flatMap((each) => (isUnusable(each) ? [] : [[each.original, each.id]])));
    for (const id of wanted.keys()) removed.delete(id);
    for (const [id, { copy }] of rejected) if (wanted.get(id)?.content !== copy.content) rejected.delete(id);
    Object.assign(service, { wanted, unusable });
    this.#open.add(name);
  }

  /** Skips records that are themselves copies, which prevents loops. */
  #copiesOf(name: string, from: string, all: readonly SourceRecord[]): readonly (Copy | Unusable)[] {
    return all.flatMap((each) => {
      if (isUnusable(each)) return each;
      if (originOf(each.metadata ?? {}) !== undefined) return [];
      return { ...this.#target.copyOf(name, each, from), original: each.id };
    });
  }
}

export function stuckText({ copy, reason }: RejectedCopy): string {
  return `${copy.service}/${copy.id} cannot be removed${copy.isCallable ? ', and still gets calls' : ''}: ${reason}`;
}
