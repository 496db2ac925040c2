// Converts a foreign instance to a Rollcall instance. Data beyond the limits is dropped, so that it stays callable.
import { createHash } from 'node:crypto';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkAddress, checkService } from '../../../domain/limits/field-checks.ts';
import { containerIn, unconfirmedHost, unconfirmedIn } from '../../../domain/instances/container-endpoint.ts';
import { originKey, syncKey } from '../../../domain/instances/copy-marks.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { placedId } from '../../../domain/instances/placed-id.ts';
import type { Endpoint, Instance, InstanceInput } from '../../../client/types.ts';
import { type Copy, type Original, type Unusable, uncopyable } from '../../connector.ts';

const originUnitsMax = 512;

export interface Naming {
  /** The sync's name. */
  readonly name: string;
  readonly service: string;
  /** The name of the service in the source. */
  readonly from: string;
}

export function copyInRollcall(original: Original, { from, name, service }: Naming): Copy | Unusable {
  const id = copyIdOf(original.id, name);
  const consul = consulText(original, service);
  const endpoints = endpointsOf(original.endpoints, consul === '' ? 1 : 0);
  if (endpoints.length === 0) return uncopyable(id, 'it has no port');
  const wrongAddress = objectionOf(() => {
    for (const { address } of endpoints) checkAddress('its address', address);
  });
  if (wrongAddress !== undefined) return uncopyable(id, wrongAddress);
  const wrongName = objectionOf(() => checkService('its service', service));
  if (wrongName !== undefined) return { id, reason: wrongName };
  const { place, status, tags = [], weight = 100 } = original;
  const origin = [`${from}/${original.id} in ${name}`, place].filter(Boolean).join(', ').slice(0, originUnitsMax);
  return copyOfInstance({
    service,
    id,
    endpoints,
    status,
    consul,
    version: fitting(original.version, apiLimits.versionBytesMax),
    weight: Math.max(0, Math.min(Math.round(weight), apiLimits.weightMax)),
    tags: [...new Set(tags.map((tag) => fitting(tag, apiLimits.tagBytesMax)))]
      .filter(Boolean)
      .slice(0, apiLimits.tagsMax),
    metadata: metadataOf({ [syncKey]: name, [originKey]: origin }, original.metadata ?? {}),
    region: fitting(original.region, apiLimits.localityBytesMax),
    zone: fitting(original.zone, apiLimits.localityBytesMax),
  });
}

type Fields = Pick<Instance, Exclude<keyof InstanceInput, 'namespace' | 'check' | 'moreChecks'>>;

/** Normalises an instance, so that the written and the returned form compare as equal. */
export function copyOfInstance(instance: Fields): Copy {
  const { consul = '', id, region, service, status, tags, version, weight, zone } = instance;
  const endpoints = instance.endpoints.map(({ address, name, port, protocol }) => ({ name, protocol, address, port }));
  const metadata = Object.fromEntries(Object.entries(instance.metadata).sort(([a], [b]) => (a < b ? -1 : 1)));
  const content = JSON.stringify({ endpoints, status, version, weight, tags, metadata, region, zone, consul });
  return { service, id, isCallable: status === 'up', content };
}

/** The change that keeps all callers from a container, except gateways that can confirm its address. */
export function withdrawal({ endpoints: [endpoint] }: Instance): Partial<Pick<InstanceInput, 'endpoints' | 'status'>> {
  const container = containerIn(endpoint?.name ?? '');
  // A certificate may be for the address.
  if (endpoint === undefined || container === undefined || endpoint.protocol === 'https') return { status: 'draining' };
  const { address } = unconfirmedIn(endpoint.address) ?? endpoint;
  return { endpoints: [{ ...endpoint, address: unconfirmedHost(container, address) }] };
}

export function copyIdOf(id: string, name: string): string {
  const whole = placedId(id, name);
  if (whole.length <= apiLimits.idBytesMax) return whole;
  return `${whole.slice(0, 128)}~${createHash('sha256').update(id).digest('hex').slice(0, 32)}@${name}`;
}

/** '' if there are no details, or too many. */
function consulText({ consul }: Original, service: string): string {
  if (consul === undefined) return '';
  // Members ignore details that name another service.
  const name = consul.name?.toLowerCase() === service ? consul.name : undefined;
  return fitting(JSON.stringify({ ...consul, name }), apiLimits.consulBytesMax);
}

function endpointsOf(given: readonly Endpoint[], portMin: number): readonly Endpoint[] {
  const plain = (text: string, unitsMax: number): string =>
    text
      .toLowerCase()
      .replace(/[^a-z0-9.-]/g, '-')
      .slice(0, unitsMax);
  const names = new Set<string>();
  return given
    .filter(({ port }) => Number.isInteger(port) && port >= portMin && port <= apiLimits.portMax)
    .slice(0, apiLimits.endpointsMax)
    .map(({ address, name, port, protocol }) => {
      const first = plain(name, apiLimits.endpointNameBytesMax - 8) || 'main';
      let own = first;
      for (let count = 2; names.has(own); count++) own = `${first}-${count}`;
      names.add(own);
      return { name: own, protocol: plain(protocol, apiLimits.protocolBytesMax) || 'tcp', address, port };
    });
}

/** Replaces lone surrogates, which would not round-trip, so that the copy would never compare as equal. */
function wellFormed(text: string): string {
  return Buffer.from(text).toString();
}

function fitting(text: string | undefined, bytesMax: number): string {
  return text === undefined || Buffer.byteLength(text) > bytesMax ? '' : wellFormed(text);
}

/** Merges metadata up to Rollcall's limits. Earlier entries take precedence. */
function metadataOf(...groups: readonly Readonly<Record<string, string>>[]): Readonly<Record<string, string>> {
  const metadata = new Map<string, string>();
  let capacity: number = apiLimits.metadataBytesMax;
  for (const [given, value] of groups.flatMap((group) => Object.entries(group))) {
    const key = fitting(given, apiLimits.metadataKeyBytesMax);
    const bytes = Buffer.byteLength(key) + Buffer.byteLength(value);
    if (key === '' || metadata.has(key) || bytes > capacity || metadata.size === apiLimits.metadataPairsMax) continue;
    metadata.set(key, wellFormed(value));
    capacity -= bytes;
  }
  return Object.fromEntries(metadata);
}

function objectionOf(check: () => void): string | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    return error.message.replace(': ', ' ');
  }
}
