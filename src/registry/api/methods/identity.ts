import {
  parseForgetPrograms,
  parseGetCallers,
  parseGetTrust,
  parseIssueIdentity,
  parseSetCallers,
  parseSetTrust,
  parseSyncIdentity,
} from '../issuer/parse-identity.ts';
import { guardedWriteErrors } from './errors.ts';
import type { Methods } from './method.ts';

const changeErrors = ['CALLS_AT_RISK', 'CHANGED_MEANWHILE', ...guardedWriteErrors] as const;
const alwaysNote = 'The permission is needed even while permissions are not enforced.';

/** Nobody has the private key of these. */
const exampleKey =
  'MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE1Tcn/XvckELUvidrXj4DV8HRL98j' +
  'eokdHjT0OQPXTc00H8S4SYdYqoNJn7l5klk/VHNvFaF2XezbUmk6/P+bKA==';
const exampleRoot = `-----BEGIN CERTIFICATE-----
MIIBLDCB06ADAgECAhQ9Oi8EPUgq//PxwRhKj5oWf5UaNzAKBggqhkjOPQQDAjAM
MQowCAYDVQQDDAF4MB4XDTI2MTIzMDE4NDYxNFoXDTM2MTIyNzE4NDYxNFowDDEK
MAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABNU3J/173JBC1L4n
a14+A1fB0S/fI3qJHR409DkD103NNB/EuEmHWKqDSZ+5eZJZP1RzbxWhdl3s21Jp
Ovz/myijEzARMA8GA1UdEwEB/wQFMAMBAf8wCgYIKoZIzj0EAwIDSAAwRQIhAN6M
KFJLVhzqpVOM0HP+7dOty4vOUfH1w9u03sjSC1WlAiAOV0FDOAPfeY/EeK/np7ZQ
oIILqT+GEtfT7Vx+0IpAXg==
-----END CERTIFICATE-----`;

export const identityMethods: Methods<'Identity'> = {
  IssueIdentity: {
    permission: { on: 'each', verb: 'identify' },
    errors: ['NOT_ISSUING', 'NO_ISSUER', 'NO_LEADER'],
    example: { service: 'web', publicKey: Buffer.from(exampleKey, 'base64') },
    handle: ({ identity }, request, caller) => identity.issue(parseIssueIdentity(request), caller),
  },
  SyncIdentity: {
    permission: { on: 'each', verb: 'identify' },
    errors: ['NO_LEADER', 'NOT_PROPOSED', 'OUTCOME_UNKNOWN'],
    example: { service: 'web', program: 'web-1' },
    handle: ({ identity }, request, caller) => identity.sync(parseSyncIdentity(request), caller),
  },
  GetTrust: {
    permission: { on: 'some', verb: 'read' },
    errors: ['NO_LEADER'],
    example: {},
    handle: ({ identity }, request, caller) => {
      parseGetTrust(request);
      return identity.getTrust(caller);
    },
  },
  SetTrust: {
    permission: { on: 'always', verb: 'admin' },
    errors: changeErrors,
    example: { trust: { roots: [exampleRoot] }, ifRevision: 1 },
    handle: ({ identity }, request, caller) => identity.setTrust(parseSetTrust(request), caller),
  },
  GetCallers: {
    // Without a service, the response is limited to what the caller may read.
    permission: { on: 'each', verb: 'read' },
    errors: ['NO_LEADER'],
    example: { service: 'web' },
    handle: ({ identity }, request, caller) => identity.getCallers(parseGetCallers(request), caller),
  },
  SetCallers: {
    // Otherwise anybody could weaken the rule of running relays after a loss of all data.
    permission: { on: 'each', verb: 'admin', isAlways: true },
    errors: changeErrors,
    errorNote: alwaysNote,
    example: { service: 'web' },
    handle: ({ identity }, request, caller) => identity.setCallers(parseSetCallers(request), caller),
  },
  ForgetPrograms: {
    permission: { on: 'each', verb: 'admin', isAlways: true },
    errors: guardedWriteErrors,
    errorNote: alwaysNote,
    example: { service: 'web' },
    handle: ({ identity }, request, caller) => identity.forgetPrograms(parseForgetPrograms(request), caller),
  },
};
