import { isIP } from 'node:net';
import { RollcallError } from '../../../domain/errors.ts';
import { nodeService } from '../../../domain/instances/placed-id.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { checkSpec } from '../../../registry/api/registry/parse-spec.ts';
import { BadRequest } from '../parameters.ts';
import { consulFieldsOf } from './consul-fields.ts';
import { type Spec, withoutState } from './stored-checks.ts';

// Maps the fields of a Consul service to native fields, whose limits differ.

type Meta = Readonly<Record<string, string>>;

/** Consul's name for each native field path. */
const fieldNames: readonly (readonly [native: RegExp, name: string])[] = [
  [/^service\.service/, 'service Name'],
  [/^service\.id/, 'service ID'],
  [/^service\.endpoints\[\d+\]\.address/, 'service address'],
  [/^service\.endpoints\[0\]\.port/, 'service Port'],
  [/^service\.endpoints/, 'service Ports'],
  [/^service\.metadata/, 'Service Meta'],
  [/^service\.(?:check|more_checks\[\d+\])\./, 'check: '],
  [/^service\.consul/, 'service: the sum of Tags, Meta and Checks'],
];

/**
 * Validates and encodes a spec. Errors name Consul's fields. The size limits apply to the definition, so that a
 * registration at a limit can still fail, or enter maintenance.
 */
export function validatedSpec(spec: Spec): Uint8Array {
  try {
    return checkedBytes(spec, false);
  } catch (error) {
    const written = consulFieldsOf({ spec });
    if (written === undefined) throw error;
    checkedBytes(withoutState(spec, written), false);
    return checkedBytes(spec, true);
  }
}

function checkedBytes(spec: Spec, hasState: boolean): Uint8Array {
  const nodeBytes = spec.service === nodeService ? Buffer.byteLength(spec.consul ?? '') : 0;
  if (!hasState && nodeBytes > apiLimits.consulBytesMax) {
    throw new RollcallError(
      'INVALID_FIELD',
      `Invalid node: the checks and the metadata of a node have ${apiLimits.consulBytesMax / 1_024} KiB together, and ` +
        `these would need ${nodeBytes} bytes; deregister some checks, shorten Name and Notes, or set a ServiceID`,
    );
  }
  try {
    return checkSpec(rollcall.v1.InstanceSpec.encode(spec).finish(), 'service', { isPortless: true, hasState }).bytes;
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    const [native, name = ''] = fieldNames.find(([path]) => path.test(error.message)) ?? [];
    if (native === undefined) throw error;
    throw new RollcallError(error.reason, `Invalid ${error.message.replace(native, name)}`);
  }
}

/** The host in an address, to which some programs add a scheme or port. */
export function hostIn(address: string): string {
  if (isIP(address) !== 0 || !/[:/]/.test(address)) return address;
  const url = URL.parse(address.includes('://') ? address : `tcp://${address}`);
  return url?.hostname.replace(/^\[(.*)\]$/, '$1') || address;
}

/** Splits off the longest values until the rest fits the native limit. */
export function splitMeta(meta: Meta): readonly [native: Meta, excess: Meta | undefined] {
  const { metadataBytesMax, metadataKeyBytesMax, metadataPairsMax } = apiLimits;
  const bytesOf = (pair: readonly string[]): number => Buffer.byteLength(pair.join(''));
  const pairs = Object.entries(meta);
  if (pairs.length > metadataPairsMax) {
    throw new BadRequest(`Invalid Service Meta: metadata cannot contain more than ${metadataPairsMax} key/value pairs`);
  }
  if (pairs.some(([key]) => Buffer.byteLength(key) > metadataKeyBytesMax)) {
    throw new BadRequest(`Invalid Service Meta: Key is too long (limit: ${metadataKeyBytesMax} characters)`);
  }
  pairs.sort((a, b) => bytesOf(a) - bytesOf(b) || (a[0] < b[0] ? -1 : 1));
  let bytes = 0;
  const count = pairs.findIndex((pair) => (bytes += bytesOf(pair)) > metadataBytesMax);
  if (count < 0) return [meta, undefined];
  return [Object.fromEntries(pairs.slice(0, count)), Object.fromEntries(pairs.slice(count))];
}

/** Routes, drains and balancing use these keys of `Meta`. A value that is too long stays plain metadata. */
export function versionAndLocality(meta: Meta): Pick<Spec, 'version' | 'locality'> {
  const fitting = (key: string, bytesMax: number): Meta => {
    const value = meta[key] ?? '';
    return value !== '' && Buffer.byteLength(value) <= bytesMax ? { [key]: value } : {};
  };
  const locality = { ...fitting('region', apiLimits.localityBytesMax), ...fitting('zone', apiLimits.localityBytesMax) };
  return { ...fitting('version', apiLimits.versionBytesMax), ...(Object.keys(locality).length > 0 && { locality }) };
}
