import { allRoles } from '../../../domain/security/role-rules.ts';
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
import {
  parseEndLogin,
  parseFinishLogin,
  parseGetLoginProvider,
  parseListRevocations,
  parseRenewLogin,
  parseRevokeCertificate,
  parseStartLogin,
} from '../access/parse-credentials.ts';
import type { NamedRole } from '../types.ts';
import { guardedWriteErrors, writeErrors } from './errors.ts';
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
    permission: { on: 'always', verb: 'read', target: allRoles },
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
  ListRevocations: {
    permission: { on: 'always', verb: 'admin' },
    errors: ['NO_LEADER'],
    example: {},
    handle: async ({ access }, request, caller) => {
      parseListRevocations(request);
      return { revocations: await access.listRevocations(caller) };
    },
  },
  RevokeCertificate: {
    permission: { on: 'always', verb: 'admin' },
    errors: guardedWriteErrors,
    example: { name: 'new', serial: '1f' },
    handle: async ({ access }, request, caller) => ({
      changed: await access.revokeCertificate(parseRevokeCertificate(request), caller),
    }),
  },
  GetLoginProvider: {
    permission: { on: 'anybody' },
    errors: [],
    example: {},
    handle: ({ access }, request) => {
      parseGetLoginProvider(request);
      return Promise.resolve({ issuer: access.logins.issuer });
    },
  },
  StartLogin: {
    permission: { on: 'anybody' },
    errors: ['LOGIN_UNAVAILABLE'],
    example: { redirectUri: 'http://localhost:7409/callback' },
    handle: async ({ access }, request) => access.logins.start(parseStartLogin(request)),
  },
  FinishLogin: {
    permission: { on: 'anybody' },
    errors: ['LOGIN_UNAVAILABLE'],
    example: { pending: 'from StartLogin', query: 'code=1&state=2' },
    handle: async ({ access }, request, caller) => ({
      login: await access.logins.finish(...parseFinishLogin(request), caller),
    }),
  },
  RenewLogin: {
    permission: { on: 'anybody' },
    errors: ['LOGIN_UNAVAILABLE'],
    example: { renewal: 'from FinishLogin' },
    handle: async ({ access }, request) => access.logins.renew(parseRenewLogin(request)),
  },
  EndLogin: {
    permission: { on: 'anybody' },
    errors: ['LOGIN_UNAVAILABLE', ...writeErrors],
    example: { renewal: 'from FinishLogin' },
    handle: async ({ access }, request, caller) => {
      await access.logins.end(parseEndLogin(request), caller);
      return {};
    },
  },
};

function toRole(role: NamedRole): Role {
  const rules = role.rules.map(({ verbs, kind, name }) => ({ verbs, service: '', key: '', lock: '', [kind]: name }));
  return { ...role, rules };
}
