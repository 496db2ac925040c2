import { statusUp } from '../../domain/instance-status.ts';
import { WireReader } from '../../base/encoding/wire-reader.ts';
import type { Needles } from './needles.ts';
import type { ViewMatcher } from './types.ts';
import { parseVersion } from './version.ts';
import type { VersionRange } from './version-range.ts';
import { isInRange } from './version-range.ts';

/** A filter with its strings encoded as bytes. An empty or undefined set of alternatives matches everything. */
export interface CompiledFilter {
  readonly key: string;
  /** At most 31: each is a bit. */
  readonly tags: Needles;
  /** Accepted values for each of up to 31 metadata conditions. Undefined accepts any value. */
  readonly metadata: readonly (Needles | undefined)[];
  readonly keys: Needles;
  /** Maps a key index to the indexes of its conditions. */
  readonly conditionsOfKey: readonly (readonly number[])[];
  readonly range: VersionRange | undefined;
  readonly zones: Needles;
  readonly regions: Needles;
  /** Numbers of rollcall.v1.InstanceStatus. */
  readonly statuses: readonly number[];
  readonly ids: Needles;
  /** A single endpoint must match `addresses`, `ports` and `protocols`. */
  readonly addresses: Needles;
  readonly ports: readonly number[];
  readonly protocols: Needles;
  readonly callable: boolean;
}

// Numbers of the fields in proto/rollcall/v1/instance.proto.
const viewSpec = 1;
const viewCondition = 3;
const specId = 3;
const specEndpoints = 4;
const specVersion = 5;
const specTags = 7;
const specMetadata = 8;
const specLocality = 9;
const specStatus = 10;
const endpointProtocol = 2;
const endpointAddress = 3;
const endpointPort = 4;
const localityRegion = 1;
const localityZone = 2;
const pairKey = 1;
const pairValue = 2;
/** Size of the version cache. Most services run only a few versions. */
const versionsKeptMax = 64;

/**
 * Matches a view in one pass over its spec, allocating a string only for the version. Views are validated on
 * registration, so no singular field or metadata key appears twice.
 */
export class FilterMatcher implements ViewMatcher {
  readonly key: string;
  readonly mayNameRole: boolean;
  readonly #filter: CompiledFilter;
  readonly #allTags: number;
  readonly #allConditions: number;
  readonly #needsLocality: boolean;
  readonly #needsEndpoint: boolean;
  /** Cached results by version. Parsing a version costs more than the rest of the match. */
  readonly #versions = new Map<string, boolean>();

  constructor(filter: CompiledFilter) {
    this.key = filter.key;
    this.mayNameRole = filter.tags.size > 0 || filter.metadata.length > 0;
    this.#filter = filter;
    this.#allTags = 2 ** filter.tags.size - 1;
    this.#allConditions = 2 ** filter.metadata.length - 1;
    this.#needsLocality = filter.zones.size > 0 || filter.regions.size > 0;
    this.#needsEndpoint = filter.addresses.size > 0 || filter.ports.length > 0 || filter.protocols.size > 0;
  }

  matches(view: Uint8Array): boolean {
    const outer = new WireReader(view);
    let isMeant = false;
    while (outer.next()) {
      if (outer.field === viewSpec) {
        isMeant = this.#matchesSpec(outer.message(), view);
        if (!isMeant || !this.#filter.callable) return isMeant;
        continue;
      }
      // Only instances that should not be called have a condition.
      if (outer.field === viewCondition) return false;
      outer.skip();
    }
    return isMeant;
  }

  #matchesSpec(spec: WireReader, view: Uint8Array): boolean {
    const { ids, range, statuses } = this.#filter;
    let hasEndpoint = !this.#needsEndpoint;
    let tagsFound = 0;
    let conditionsMet = 0;
    let inRange = range === undefined;
    let inLocality = !this.#needsLocality;
    let status = 0;
    while (spec.next()) {
      switch (spec.field) {
        case specId: {
          const start = skipToBytes(spec);
          if (ids.size > 0 && !ids.has(view, start, spec.offset)) return false;
          break;
        }
        case specEndpoints:
          if (hasEndpoint) spec.skip();
          else hasEndpoint = this.#isEndpointMeant(spec.message(), view);
          break;
        case specVersion:
          if (inRange) spec.skip();
          else if (this.#isVersionMeant(spec.string())) inRange = true;
          else return false;
          break;
        case specTags:
          if (tagsFound === this.#allTags) spec.skip();
          else tagsFound |= this.#tagBit(spec, view);
          break;
        case specMetadata:
          if (conditionsMet === this.#allConditions) spec.skip();
          else conditionsMet |= this.#conditionBits(spec.message(), view);
          break;
        case specLocality:
          if (inLocality) spec.skip();
          else if (this.#isLocalityMeant(spec.message(), view)) inLocality = true;
          else return false;
          break;
        case specStatus:
          status = spec.uint();
          break;
        default:
          spec.skip();
      }
    }
    if (!inRange || !inLocality || !hasEndpoint) return false;
    if (tagsFound !== this.#allTags || conditionsMet !== this.#allConditions) return false;
    const stated = status === 0 ? statusUp : status;
    if (this.#filter.callable && stated !== statusUp) return false;
    return statuses.length === 0 || statuses.includes(stated);
  }

  #isVersionMeant(text: string): boolean {
    const known = this.#versions.get(text);
    if (known !== undefined) return known;
    const { range } = this.#filter;
    const version = parseVersion(text);
    const meant = range === undefined || (version !== undefined && isInRange(version, range));
    if (this.#versions.size >= versionsKeptMax) this.#versions.clear();
    this.#versions.set(text, meant);
    return meant;
  }

  #isLocalityMeant(locality: WireReader, view: Uint8Array): boolean {
    const { zones, regions } = this.#filter;
    let inZone = zones.size === 0;
    let inRegion = regions.size === 0;
    while (locality.next()) {
      const { field } = locality;
      const start = skipToBytes(locality);
      if (field === localityZone && !inZone) inZone = zones.has(view, start, locality.offset);
      if (field === localityRegion && !inRegion) inRegion = regions.has(view, start, locality.offset);
    }
    return inZone && inRegion;
  }

  #isEndpointMeant(endpoint: WireReader, view: Uint8Array): boolean {
    const { addresses, ports, protocols } = this.#filter;
    let hasAddress = addresses.size === 0;
    let hasPort = ports.length === 0;
    let hasProtocol = protocols.size === 0;
    while (endpoint.next()) {
      const { field } = endpoint;
      if (field === endpointPort) {
        const port = endpoint.uint();
        hasPort ||= ports.includes(port);
        continue;
      }
      const start = skipToBytes(endpoint);
      if (field === endpointAddress) hasAddress ||= addresses.has(view, start, endpoint.offset);
      if (field === endpointProtocol) hasProtocol ||= protocols.has(view, start, endpoint.offset);
    }
    return hasAddress && hasPort && hasProtocol;
  }

  #tagBit(spec: WireReader, view: Uint8Array): number {
    const start = skipToBytes(spec);
    const place = this.#filter.tags.placeOf(view, start, spec.offset);
    return place === -1 ? 0 : 1 << place;
  }

  /** Returns the conditions that a metadata entry meets. Its fields may be in any order, or omitted if empty. */
  #conditionBits(pair: WireReader, view: Uint8Array): number {
    let [keyStart, keyEnd, valueStart, valueEnd] = [0, 0, 0, 0];
    while (pair.next()) {
      const { field } = pair;
      const start = skipToBytes(pair);
      if (field === pairKey) [keyStart, keyEnd] = [start, pair.offset];
      else if (field === pairValue) [valueStart, valueEnd] = [start, pair.offset];
    }
    const { keys, conditionsOfKey, metadata } = this.#filter;
    let bits = 0;
    for (const i of conditionsOfKey[keys.placeOf(view, keyStart, keyEnd)] ?? none) {
      if (metadata[i]?.has(view, valueStart, valueEnd) !== false) bits |= 1 << i;
    }
    return bits;
  }
}

const none: readonly number[] = [];

/**
 * Skips a length-delimited field and returns where its content starts; it ends at the reader's offset. The result is
 * meaningless for other wire types.
 */
function skipToBytes(reader: WireReader): number {
  const before = reader.offset;
  reader.skip();
  const length = reader.offset - before;
  // The length prefix takes one byte per 7 bits.
  if (length <= 128) return before + 1;
  if (length <= 16_385) return before + 2;
  return before + 3;
}
