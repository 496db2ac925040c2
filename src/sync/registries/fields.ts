// Field parsers shared by several registries.
import * as z from 'zod';
import { parseHostPort } from '../../daemon/config/config-fields.ts';
import type { Endpoint } from '../../client/types.ts';
import type { RegistryConfig } from '../config.ts';
import type { Original } from '../connector.ts';
import { ServiceNames } from '../names.ts';

/** Go and Java write an empty list as null, or leave it out. */
export function maybeList<Item extends z.ZodType>(item: Item) {
  return z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);
}

export const maybeText = z
  .string()
  .nullish()
  .transform((text) => text ?? '');

/** Free-form metadata. Non-string values become JSON, and anything but an object counts as empty. */
export const pairs = z
  .unknown()
  .optional()
  .transform((value): Readonly<Record<string, string>> => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return {};
    // Java programs include the map's class name.
    const entries = Object.entries(value).filter(([key]) => key !== '@class');
    return Object.fromEntries(
      entries.map(([key, each]) => [key, typeof each === 'string' ? each : JSON.stringify(each)]),
    );
  });

/**
 * Reads the fields that programs conventionally put in metadata if the registry lacks them.
 *
 * @param defaultWeight What the registry's clients assume for an instance without a weight.
 */
export function described(
  metadata: Readonly<Record<string, string>>,
  defaultWeight: number = 100,
): Omit<Original, 'id' | 'endpoints' | 'status'> {
  const { region, version, weight = '', zone } = metadata;
  return {
    metadata,
    region,
    version,
    zone,
    weight: /^\d{1,7}$/.test(weight) ? (Number(weight) * 100) / defaultWeight : undefined,
  };
}

export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

/** Builds endpoints from the plain and TLS ports of Java registries, TLS first. */
export function webEndpoints(host: string, port: number | undefined, securePort: number | undefined): Endpoint[] {
  const address = withoutBrackets(host);
  return [
    ...(securePort === undefined ? [] : [{ name: 'https', protocol: 'https', address, port: securePort }]),
    ...(port === undefined ? [] : [{ name: 'http', protocol: 'http', address, port }]),
  ];
}

/** Parses a URL such as `grpc://10.0.0.7:9000?x=y`; undefined if it lacks a scheme, host or port. */
export function endpointAt(url: string): Endpoint | undefined {
  const [, scheme = '', server = ''] = /^([a-z][a-z0-9+.-]*):\/\/([^/?#]*)/i.exec(url) ?? [];
  const parsed = parseHostPort(server.slice(server.lastIndexOf('@') + 1));
  const protocol = scheme.toLowerCase();
  return parsed && { name: protocol, protocol, address: parsed.host, port: parsed.port };
}

/** Tests whether `except` lists a name. An instance with several names stays out if one of them is listed. */
export function exceptionsOf(config: RegistryConfig): (name: string) => boolean {
  const all = new ServiceNames({ ...config, import: ['*'] }, 'import');
  return (name) => !all.wants(name);
}

/** The selected names of one instance, without those that become the same name in Rollcall as an earlier one. */
export function distinctNames(names: ServiceNames, all: readonly string[]): readonly string[] {
  const distinct = new Map<string, string>();
  for (const name of all) if (names.wants(name) && !distinct.has(names.of(name))) distinct.set(names.of(name), name);
  return [...distinct.values()];
}
