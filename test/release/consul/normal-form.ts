import type { HttpResponse } from './machine.ts';

/** The entry of docs/guides/consul.md for the fields that are not compared. */
export const ignoredFields = 'Generated values';

const generated: ReadonlySet<string> = new Set(['CreateIndex', 'ModifyIndex', 'ContentHash']);
const uuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;

type Fields = Readonly<Record<string, unknown>>;

/**
 * Removes what differs between two runs, and empty fields, which clients read like missing ones. Sorts lists of
 * objects, except keys.
 *
 * @param sessions The names of sessions by their ids.
 */
export function normalForm({ body, status }: HttpResponse, sessions: ReadonlyMap<string, string>): HttpResponse {
  const normal = (value: unknown): unknown => {
    if (typeof value === 'string' && uuid.test(value)) return sessions.get(value) ?? '';
    if (!isFields(value)) return value;
    if (Array.isArray(value)) {
      const items = value.map(normal);
      return isFields(items[0]) && !('Key' in items[0]) ? items.sort((a, b) => idOf(a).localeCompare(idOf(b))) : items;
    }
    const kept = Object.keys(value).filter((name) => !isIgnored(value, name));
    const entries = kept.map((name) => [name, normal(value[name])] as const);
    return Object.fromEntries(entries.filter(([, each]) => (isFields(each) ? Object.keys(each).length : each)));
  };
  return { status, body: status < 400 ? normal(body) : undefined };
}

function isIgnored(parent: Fields, name: string): boolean {
  // Only newer versions of Consul have these.
  if (name === 'consul-version' || ('CheckID' in parent && ['Interval', 'Timeout'].includes(name))) return true;
  if (name === 'Datacenter' && 'Weights' in parent) return true;
  // The node that the tests register through the catalog.
  if (name === 'TaggedAddresses' && parent['Address'] === '10.0.0.99') return true;
  if (name === 'Output') return parent['Type'] === 'http' || parent['CheckID'] === 'serfHealth';
  return generated.has(name);
}

function idOf(value: unknown): string {
  if (!isFields(value)) return JSON.stringify(value ?? '');
  return ['Node', 'Service', 'ServiceID', 'CheckID', 'ID', 'Name'].map((name) => idOf(value[name])).join();
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

/** One line for each field that differs. */
export function differences(path: string, consul: unknown, rollcall: unknown): string[] {
  if (isFields(consul) && isFields(rollcall)) {
    const names = Object.keys({ ...consul, ...rollcall });
    return names.flatMap((name) => differences(`${path}.${name}`, consul[name], rollcall[name]));
  }
  const shown = (value: unknown): string => JSON.stringify(value ?? null).slice(0, 150);
  return consul === rollcall ? [] : [`${path}: Consul ${shown(consul)}, Rollcall ${shown(rollcall)}`];
}
