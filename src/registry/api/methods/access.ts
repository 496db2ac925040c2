import type { Role } from '../../../gen/responses.ts';
import {
  parseCreateToken,
  parseDeleteRole,
  parseListRoles,
  parseListTokens,
  parsePutRole,
  parseRevokeToken,
  parseSetEnforcement,
  parseWhoAmI,
} from '../access/parse-access.ts';
import type { NamedRole } from '../types.ts';
import { guardedWriteErrors } from './errors.ts';
import type { Methods } from './method.ts';

export const accessMethods: Methods<'Access'> = {
  WhoAmI: {
    permission: { on: 'anybody' },
    errors: ['NO_LEADER'],
    example: {},
    handle: async ({ access }, request, caller) => {
      const { actor, ...rest } = await access.whoAmI(parseWhoAmI(request), caller);
      return { ...rest, identity: actor };
    },
  },
  ListRoles: {
    permission: { on: 'always', verb: 'admin' },
    errors: ['NO_LEADER'],
    example: {},
    handle: async ({ access }, request, caller) => {
      parseListRoles(request);
      const { roles, enforcement } = await access.listRoles(caller);
      return { roles: roles.map(toRole), enforcement };
    },
  },
  PutRole: {
    permission: { on: 'always', verb: 'admin' },
    errors: guardedWriteErrors,
    example: { role: { name: 'new' } },
    handle: async ({ access }, request, caller) => ({ changed: await access.putRole(parsePutRole(request), caller) }),
  },
  DeleteRole: {
    permission: { on: 'always', verb: 'admin' },
    errors: guardedWriteErrors,
    example: { name: 'new' },
    handle: async ({ access }, request, caller) => ({
      existed: await access.deleteRole(parseDeleteRole(request), caller),
    }),
  },
  ListTokens: {
    permission: { on: 'always', verb: 'admin' },
    errors: ['NO_LEADER'],
    example: {},
    handle: async ({ access }, request, caller) => {
      parseListTokens(request);
      return { tokens: await access.listTokens(caller) };
    },
  },
  CreateToken: {
    permission: { on: 'always', verb: 'admin' },
    errors: ['ALREADY_REGISTERED', ...guardedWriteErrors],
    example: { name: 'new', sha256: 'a'.repeat(64) },
    handle: async ({ access }, request, caller) => ({
      expiresMs: await access.createToken(parseCreateToken(request), caller),
    }),
  },
  RevokeToken: {
    permission: { on: 'always', verb: 'admin' },
    errors: guardedWriteErrors,
    example: { name: 'new' },
    handle: async ({ access }, request, caller) => ({
      existed: await access.revokeToken(parseRevokeToken(request), caller),
    }),
  },
  SetEnforcement: {
    permission: { on: 'always', verb: 'admin' },
    errors: guardedWriteErrors,
    example: { enforcement: 3 },
    handle: async ({ access }, request, caller) => ({
      changed: await access.setEnforcement(parseSetEnforcement(request), caller),
    }),
  },
};

function toRole(role: NamedRole): Role {
  const rules = role.rules.map(({ verbs, kind, name }) => ({ verbs, service: '', key: '', lock: '', [kind]: name }));
  return { ...role, rules };
}
