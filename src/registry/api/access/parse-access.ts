import { must } from '../../../base/assert.ts';
import { invalidField } from '../../../domain/errors.ts';
import {
  type Enforcement,
  enforcements,
  type Rule,
  tokenIdDigits,
  type Verb,
  verbs,
} from '../../../core/state-machine/tables/access-table.ts';
import {
  checkBytesMax,
  checkedNamespace,
  checkPresent,
  checkServicePrefix,
  quoted,
} from '../../../domain/limits/field-checks.ts';
import { isPersonOrGroup, personProblem } from '../../../domain/security/person-names.ts';
import { allRoles } from '../../../domain/security/role-rules.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest, joinPath } from '../decoding/strict-decoder.ts';
import type { CreateTokenRequest, NamedRole, RevokeTokenRequest, WhoAmIRequest } from '../types.ts';

// Parses access control requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9._@-]{0,63}$/;
const identityPattern = /^(?:anonymous|dns|(?:cert|token):[!-~]+|jwt:[!-~]+:[!-~]+)$/;
const identityBytesMax = 256;
const tokenTtlMsMax = 10 * 365 * 86_400_000;

export function parseWhoAmI(bytes: Uint8Array): WhoAmIRequest {
  const { verb, ...records } = decodeRequest(tables.WhoAmIRequest, bytes).values;
  const known = verbs[verb - 1];
  return { right: known === undefined ? undefined : { verb: known, ...recordsOf('', records) } };
}

export function parseListRoles(bytes: Uint8Array): void {
  decodeRequest(tables.ListRolesRequest, bytes);
}

export function parsePutRole(bytes: Uint8Array): NamedRole {
  const { role } = decodeRequest(tables.PutRoleRequest, bytes).values;
  if (role === undefined) throw invalidField('role', 'is required');
  const { name, rules, identities } = role.values;
  for (const [i, identity] of identities.entries()) checkIdentity(`role.identities[${i}]`, identity);
  return {
    name: checkedName('role.name', name),
    rules: rules.map(({ values }, i): Rule => {
      const path = `role.rules[${i}]`;
      const rule = { verbs: verbsOf(joinPath(path, 'verbs'), values.verbs), ...recordsOf(path, values) };
      if (rule.name === allRoles && rule.verbs.join() !== 'read')
        throw invalidField(joinPath(path, 'verbs'), `must be only read for ${allRoles}; admin=* may change roles`);
      if (rule.kind === 'service' || !rule.verbs.includes('identify')) return rule;
      throw invalidField(
        joinPath(path, 'verbs'),
        `has identify, which only services have; name one instead of a ${rule.kind}`,
      );
    }),
    identities: [...new Set(identities)].toSorted(),
  };
}

export function parseDeleteRole(bytes: Uint8Array): string {
  return checkedName('name', decodeRequest(tables.DeleteRoleRequest, bytes).values.name);
}

export function parseListTokens(bytes: Uint8Array): void {
  decodeRequest(tables.ListTokensRequest, bytes);
}

export function parseCreateToken(bytes: Uint8Array): CreateTokenRequest {
  const { name, renew, ttl_ms: ttlMs, sha256 } = decodeRequest(tables.CreateTokenRequest, bytes).values;
  if (!/^[0-9a-f]{64}$/.test(sha256)) throw invalidField('sha256', 'must be 64 characters of 0-9 and a-f');
  if (ttlMs > tokenTtlMsMax) throw invalidField('ttl_ms', `is ${ttlMs}, must be at most ${tokenTtlMsMax}, or 0`);
  return { name: checkedName('name', name), ttlMs, hash: sha256, renew };
}

export function parseRevokeToken(bytes: Uint8Array): RevokeTokenRequest {
  const { id, name } = decodeRequest(tables.RevokeTokenRequest, bytes).values;
  if (id === '') return { name: checkedName('name', name) };
  if (name !== '') throw invalidField('id', 'must be alone: leave out the name to revoke one token');
  if (id.length === tokenIdDigits && /^[0-9a-f]+$/.test(id)) return { id };
  throw invalidField('id', `is ${quoted(id)}, must be ${tokenIdDigits} characters of 0-9 and a-f, as in ListTokens`);
}

export function parseSetEnforcement(bytes: Uint8Array): Enforcement {
  const enforcement = enforcements[decodeRequest(tables.SetEnforcementRequest, bytes).values.enforcement - 1];
  if (enforcement === undefined) throw invalidField('enforcement', 'is required');
  return enforcement;
}

function checkedName(field: string, name: string): string {
  checkPresent(field, name);
  if (namePattern.test(name)) return name;
  throw invalidField(field, `is ${quoted(name)}, must be 1 to 64 letters, digits, ".", "_", "@" or "-"`);
}

export function checkIdentity(field: string, identity: string): void {
  checkPresent(field, identity);
  checkBytesMax(field, identity, identityBytesMax);
  if (isPersonOrGroup(identity)) {
    const problem = personProblem(identity);
    if (problem === undefined) return;
    throw invalidField(field, `is ${quoted(identity)}, which ${problem}`);
  }
  if (identityPattern.test(identity)) return;
  const allowed = 'cert:NAME, token:NAME, user:NAME, group:NAME, jwt:ISSUER:SUBJECT, anonymous or dns';
  throw invalidField(field, `is ${quoted(identity)}, must be ${allowed}`);
}

function verbsOf(field: string, numbers: readonly number[]): readonly Verb[] {
  const named = [...new Set(numbers)].toSorted((a, b) => a - b).map((number) => verbs[number - 1]);
  if (named.length === 0 || named.includes(undefined)) throw invalidField(field, `must be any of ${verbs.join(', ')}`);
  return named.map((verb) => must(verb, 'a verb'));
}

/** The records that a rule applies to. */
function recordsOf(
  path: string,
  { key, lock, service }: { readonly key: string; readonly lock: string; readonly service: string },
): Pick<Rule, 'kind' | 'name'> {
  if (key === '' && lock === '') return { kind: 'service', name: servicePattern(joinPath(path, 'service'), service) };
  const kind = key === '' ? 'lock' : 'key';
  if (service !== '' || (key !== '' && lock !== '')) {
    throw invalidField(joinPath(path, kind), 'must be alone: write a rule for each kind of record');
  }
  const name = key || lock;
  const pattern = kind === 'key' ? /^([^/]+)\/(\P{Cc}*)$/u : /^([^/]+)\/([!-~]*)$/;
  const [, namespace = '', rest = ''] = pattern.exec(name) ?? [];
  if (name !== '*' && rest === '') {
    throw invalidField(joinPath(path, kind), `is ${quoted(name)}, must be namespace/${kind}, optionally ending in "*"`);
  }
  if (name !== '*') checkedNamespace(joinPath(path, kind), namespace);
  return { kind, name };
}

/** Parses `namespace/service`, or a prefix followed by `*`, and fills in the default namespace. */
function servicePattern(field: string, text: string): string {
  checkPresent(field, text);
  if (text === '*' || text === allRoles) return text;
  const isPrefix = text.endsWith('*');
  const [first = '', second, ...further] = (isPrefix ? text.slice(0, -1) : text).split('/');
  if (further.length > 0) throw invalidField(field, `is ${quoted(text)}, must have at most one "/"`);
  const [namespace, service] = second === undefined ? ['default', first] : [first, second];
  checkServicePrefix(field, service);
  if (service === '' && !isPrefix) throw invalidField(field, `is ${quoted(text)}, must name a service or end with "*"`);
  return `${checkedNamespace(field, namespace)}/${service}${isPrefix ? '*' : ''}`;
}
