import { assert } from '../../base/assert.ts';
import type { ArenaTable } from './collections/arena-table.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import type { NamespaceSummary, RecordPacker, ServiceSummary } from './interfaces.ts';
import { instanceKey, serviceKey } from './keys.ts';
import type { PersistedRecords } from './persistence/persisted-records.ts';
import { RunWriter } from './persistence/record-run.ts';
import type { ServiceArena } from './collections/service-arena.ts';
import { SortedStrings } from './collections/sorted-strings.ts';
import { decodeStrictly, expectFormat } from '../../base/encoding/strict-decode.ts';
import type { InstanceName } from './types.ts';

const serviceFormat = 1;
const writer = new WireWriter();

interface Namespace {
  readonly services: Map<string, ServiceArena>;
  readonly names: SortedStrings;
}

/** All instances by namespace and service. A service without instances is not kept. */
export class Catalog {
  readonly #records: PersistedRecords;
  readonly #arenas: ArenaTable;
  readonly #namespaces = new Map<string, Namespace>();
  readonly #namespaceNames = new SortedStrings();
  #services = 0;
  #instances = 0;
  /** The service that was found last. A command looks up the same one several times. */
  #found: ServiceArena | undefined;

  constructor(records: PersistedRecords, arenas: ArenaTable) {
    this.#records = records;
    this.#arenas = arenas;
  }

  get services(): number {
    return this.#services;
  }

  get instances(): number {
    return this.#instances;
  }

  service(namespace: string, service: string): ServiceArena | undefined {
    if (this.#found?.service === service && this.#found.namespace === namespace) return this.#found;
    return (this.#found = this.#namespaces.get(namespace)?.services.get(service));
  }

  view(name: InstanceName): Uint8Array | undefined {
    return this.service(name.namespace, name.service)?.get(name.id);
  }

  /**
   * Inserts or replaces a view, and returns the service.
   *
   * @param view Copied.
   * @param kept The same bytes in immutable memory; retained until the change is flushed.
   */
  put(name: InstanceName, view: Uint8Array, kept: Uint8Array, revision: number): ServiceArena {
    const arena = this.obtain(name.namespace, name.service);
    this.#records.changed(instanceKey(name.namespace, name.service, name.id), arena.get(name.id), kept);
    this.#store(arena, name.id, view);
    arena.modifyRevision = revision;
    return arena;
  }

  /** Removes an existing instance, which must already be detached from its lease. */
  remove(name: InstanceName, revision: number): void {
    const arena = this.service(name.namespace, name.service);
    const view = arena?.get(name.id);
    assert(arena !== undefined && view !== undefined, 'removal of an absent instance');
    this.#records.changed(instanceKey(name.namespace, name.service, name.id), view, undefined);
    arena.delete(name.id);
    arena.modifyRevision = revision;
    this.#instances -= 1;
    this.#recordRemoval(arena, revision);
    if (arena.count === 0) this.#drop(arena);
  }

  /** Counts an instance that a load has appended to this service. */
  countLoaded(arena: ServiceArena, modifyRevision: number): void {
    this.#instances += 1;
    if (modifyRevision > arena.modifyRevision) arena.modifyRevision = modifyRevision;
  }

  /** Loads the stored revision of a service's last removal. */
  loadRemoval(namespace: string, service: string, bytes: Uint8Array, revisionMax: number): void {
    const arena = this.service(namespace, service);
    assert(arena !== undefined && arena.removalRevision === 0, 'record of a service without instances');
    const revision = decodeStrictly('service record', bytes, (reader) => {
      expectFormat(reader, serviceFormat);
      return reader.varint();
    });
    assert(revision > 0 && revision <= revisionMax, 'removal from the future');
    arena.removalRevision = revision;
    if (revision > arena.modifyRevision) arena.modifyRevision = revision;
  }

  /** All instances: see `HeldRange`. */
  *pack(packer: RecordPacker): Iterable<void> {
    const arenas = [...this.#namespaces.values()].flatMap(({ services }) => [...services.values()]);
    const run = new RunWriter(packer);
    // Keys are not in the order of names: "a-b/" comes before "a/".
    for (const arena of arenas.sort((one, other) => (one.prefix < other.prefix ? -1 : 1))) {
      yield* arena.pack(packer, run);
    }
  }

  /** Services in order of their names, those that begin with `prefix` and come after `afterService`. */
  *summaries(namespace: string, prefix: string, afterService: string): Iterable<ServiceSummary> {
    const found = this.#namespaces.get(namespace);
    if (found === undefined) return;
    for (const service of namesAfter(found.names, prefix, afterService)) {
      const arena = found.services.get(service) as ServiceArena;
      yield { namespace, service, instances: arena.count, modifyRevision: arena.modifyRevision };
    }
  }

  /** Like `summaries`, for namespaces. */
  *namespaces(prefix: string, afterNamespace: string): Iterable<NamespaceSummary> {
    for (const namespace of namesAfter(this.#namespaceNames, prefix, afterNamespace)) {
      yield { namespace, services: (this.#namespaces.get(namespace) as Namespace).services.size };
    }
  }

  #store(arena: ServiceArena, id: string, view: Uint8Array): void {
    const countBefore = arena.count;
    arena.put(id, view);
    this.#instances += arena.count - countBefore;
  }

  /** The service, which is added if it is new. The caller must then give it an instance. */
  obtain(namespaceName: string, service: string): ServiceArena {
    const known = this.service(namespaceName, service);
    if (known !== undefined) return known;
    let namespace = this.#namespaces.get(namespaceName);
    if (namespace === undefined) {
      namespace = { services: new Map(), names: new SortedStrings() };
      this.#namespaces.set(namespaceName, namespace);
      this.#namespaceNames.add(namespaceName);
    }
    const arena = this.#arenas.add(namespaceName, service);
    namespace.services.set(service, arena);
    namespace.names.add(service);
    this.#services += 1;
    return arena;
  }

  /** Persists the revision of a removal. Otherwise modifyRevision would go backwards after a restart. */
  #recordRemoval(arena: ServiceArena, revision: number): void {
    const before = arena.removalRevision;
    const after = arena.count === 0 ? 0 : revision;
    if (before === after) return;
    arena.removalRevision = after;
    this.#records.changed(
      serviceKey(arena.namespace, arena.service),
      before === 0 ? undefined : encodeRemoval(before),
      after === 0 ? undefined : encodeRemoval(after),
    );
  }

  #drop(arena: ServiceArena): void {
    const namespace = this.#namespaces.get(arena.namespace);
    assert(namespace?.services.get(arena.service) === arena, 'drop of an unknown service');
    this.#found = undefined;
    namespace.services.delete(arena.service);
    namespace.names.delete(arena.service);
    this.#arenas.drop(arena);
    this.#services -= 1;
    if (namespace.services.size > 0) return;
    this.#namespaces.delete(arena.namespace);
    this.#namespaceNames.delete(arena.namespace);
  }
}

/** Yields, in order, the names that begin with `prefix` and come after `after`. */
function* namesAfter(names: SortedStrings, prefix: string, after: string): Iterable<string> {
  const resumes = after >= prefix;
  for (const name of names.from(resumes ? after : prefix, !resumes)) {
    if (!name.startsWith(prefix)) return;
    yield name;
  }
}

function encodeRemoval(revision: number): Uint8Array {
  writer.reset();
  return writer.byte(serviceFormat).varint(revision).finish();
}
