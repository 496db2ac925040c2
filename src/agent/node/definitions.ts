import { Fields } from '../../frontends/consul/body.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';
import { planOf } from '../checks/check-plan.ts';

/** A JSON object of Consul's API, with its keys in lower case and without underscores. */
export type Body = Readonly<Record<string, unknown>>;

export interface Source {
  /** Undefined: the agent's own credentials. */
  readonly token: string | undefined;
  readonly isFromFile: boolean;
}

export interface ServiceDefinition extends Source {
  readonly id: string;
  /** Without its checks. */
  readonly body: Body;
}

export interface CheckDefinition extends Source {
  readonly id: string;
  /** Empty for a check of the node. */
  readonly serviceId: string;
  readonly body: Body;
}

export interface Definitions {
  readonly services: readonly ServiceDefinition[];
  readonly checks: readonly CheckDefinition[];
}

export function foldedKey(key: string): string {
  return key.replaceAll('_', '').toLowerCase();
}

export function isObject(value: unknown): value is Body {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Splits a registration into its service and its checks.
 *
 * @throws BadRequest
 */
export function parseService(value: unknown, source: Source): Definitions {
  const fields = new Fields(value, '');
  const { check, checks: list, ...body } = folded(value);
  const name = fields.text('Name') || fields.text('Service');
  if (name === '') throw new BadRequest('Missing service name');
  const id = fields.text('ID') || name;
  const given = [check ?? [], list ?? []].flat().map(folded).filter(hasContent);
  const checks = given.map((each, i) => {
    const own = new Fields(each, '');
    const checkid = own.text('CheckID') || own.text('ID') || `service:${id}${given.length > 1 ? `:${i + 1}` : ''}`;
    return parseCheck({ ...each, checkid, serviceid: id, name: own.text('Name') || `Service '${name}' check` }, source);
  });
  return { services: [{ id, body, ...source }], checks };
}

/** @throws BadRequest */
export function parseCheck(value: unknown, source: Source): CheckDefinition {
  const fields = new Fields(value, '');
  if (fields.text('Name') === '') throw new BadRequest('Missing check name');
  planOf(fields);
  const id = fields.text('CheckID') || fields.text('ID') || fields.text('Name');
  if (id === 'serfHealth') throw new BadRequest('Invalid check: the ID serfHealth is reserved; choose another');
  return { id, serviceId: fields.text('ServiceID'), body: { ...folded(value), checkid: id }, ...source };
}

function folded(value: unknown): Body {
  if (!isObject(value)) throw new BadRequest('Request decode failed: a check must be an object');
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [foldedKey(key), each]));
}

/** Go's clients send an empty struct for "no check". */
function hasContent(check: Body): boolean {
  const fields = new Fields(check, '');
  return Object.keys(check).some((key) => fields.has(key));
}
