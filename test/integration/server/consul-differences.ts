import type { Wanted } from '../../kit/processes/recorded-differences.ts';

/** Intended differences between the responses of Rollcall and Consul. */
export const wanted: readonly Wanted[] = [
  {
    at: /\.(?:(?:Service)?(?:Proxy|Connect)(?:\.\w+)?|PeerName|ServiceSocketPath)$/,
    reason: 'there is no service mesh, and clients take a missing field for an empty one',
  },
  { at: /Meta\.consul-version$/, reason: 'newer versions of Consul tell it here' },
  { at: /Meta\.consul-network-segment$/, reason: 'only Consul Enterprise has segments' },
  { at: /^body\.Config\.(?:Revision|BuildDate)$/, reason: 'they name the build of the program' },
  { call: / status\/leader/, at: /^body$/, reason: 'members listen at other ports' },
  { call: / status\/peers/, at: /^body\[/, reason: 'members listen at other ports' },
  { at: /\.ContentHash$/, reason: 'nobody can wait for a change of one registration' },
  { at: /\.ModifyIndex$/, reason: 'checks and nodes belong to an instance, and have its index' },
  { at: /\[serfHealth\]\.Output$/, reason: 'members connect to the port of an instance instead' },
  { call: /[?&]raw/, at: /^headers\.content-type$/, reason: 'a setting may hold any bytes' },
  { call: / txn$/, at: /\.What$/, reason: 'each server has words of its own for mistakes' },
  {
    call: / txn$/,
    at: /^body\.(?:Index|LastContact|KnownLeader|ConsistencyLevel|NotModified|Backend|ResultsFilteredByACLs)$/,
    reason: 'they repeat headers, and no client reads them there',
  },
  { call: / kv\/lock\//, at: /LockIndex$/, reason: 'a plain write does not forget how often a key was held' },
  { call: / (?:agent|catalog|health)\//, at: /^body.*\.order$/, reason: 'clients sort where it matters to them' },
  { call: /[?&]cached/, at: /^headers\.x-cache$/, reason: 'each answer is made from the present state' },
  {
    call: / (?:acl|coordinate|event|query)\b/,
    at: /^status 501 for /,
    reason: 'there is no such thing in Rollcall, and a program is to notice it',
  },
  { call: / agent\/health\/service\/id\/nothing/, at: /^(?:headers|body)/, reason: 'the status says all of it' },
  { at: /\b(?:late|mem)\]?\.(?:Interval|Timeout)$/, reason: 'an empty text is no time, as is 0s' },
  {
    call: / (?:catalog|health)\//,
    at: /(?:^body\[\w+(?:-\d)?\]|\.Node)\.(?:ID|TaggedAddresses)$/,
    reason: 'clients tell nodes apart by their ids, also those that were registered without one',
  },
  { call: / agent\/health\//, at: /\[serfHealth\]$/, reason: 'no service works on a machine that is dead' },
];
