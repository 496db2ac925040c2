import { parseListApplied, parseListKeyNamespaces, parseSetApplied } from '../sources/parse-sources.ts';
import { guardedWriteErrors } from './errors.ts';
import type { Methods } from './method.ts';

/** Each record also needs the permission for its object. */
const readAny = { on: 'some', verb: 'read', or: ['read', 'key'] } as const;

export const sourcesMethods: Methods<'Sources'> = {
  ListApplied: {
    permission: readAny,
    errors: ['NO_LEADER'],
    example: { source: 'default/web' },
    handle: ({ config }, request, caller) => config.sources.listApplied(parseListApplied(request), caller),
  },
  SetApplied: {
    permission: readAny,
    errors: guardedWriteErrors,
    example: { source: 'default/web', records: [{ kind: 'instance', name: 'web/a', digest: '1' }] },
    handle: ({ config }, request, caller) => config.sources.setApplied(parseSetApplied(request), caller),
  },
  ListKeyNamespaces: {
    permission: { on: 'some', verb: 'read', kind: 'key', or: ['read', 'lock'] },
    errors: ['NO_LEADER'],
    example: {},
    handle: ({ config }, request, caller) => config.sources.listKeyNamespaces(parseListKeyNamespaces(request), caller),
  },
};
