import { createPublicKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { pemParts } from '../../../base/text/pem.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { invalidField, tooNewField } from '../../../domain/errors.ts';
import {
  checkBytesMax,
  checkedNamespace,
  checkRange,
  checkReason,
  checkService,
} from '../../../domain/limits/field-checks.ts';
import { identityLimits } from '../../../domain/limits/identity-limits.ts';
import { callerModes } from '../../../domain/security/caller-rule.ts';
import { hasSigned } from '../../../domain/security/chains.ts';
import { proofs, type ProgramRun, type SeenCaller } from '../../../domain/security/relays.ts';
import { defaultTrustDomain, spiffeIdOf, trustDomainOf } from '../../../domain/security/spiffe-id.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import { tlsOf } from '../traffic/parse-policies.ts';
import type {
  ForgetProgramsRequest,
  GivenRule,
  IssueRequest,
  SetCallersRequest,
  SetTrustRequest,
  SyncRequest,
} from './identity-types.ts';

// For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

type Synced = Decoded<typeof tables.SyncIdentityRequest>['values'];

/** The SubjectPublicKeyInfo of an uncompressed point. */
const p256 = { prefix: Buffer.from('3059301306072a8648ce3d020106082a8648ce3d03010703420004', 'hex'), bytes: 91 };
const addressBytesMax = 64;
const clusterIdBytesMax = 64;
const spiffeExample = 'spiffe://example.org/ns/default/sa/web';

export function parseIssueIdentity(bytes: Uint8Array): IssueRequest {
  const { values } = decodeRequest(tables.IssueIdentityRequest, bytes);
  return { ...nameIn(values), publicKey: checkedKey(values.public_key) };
}

export function parseSyncIdentity(bytes: Uint8Array): SyncRequest {
  const { values } = decodeRequest(tables.SyncIdentityRequest, bytes);
  const { failure, kept_rule: keptRule, kept_tls: keptTls, own_root: ownRoot, program, roots } = values;
  const name = nameIn(values);
  checkProgramName('program', program);
  checkBytesMax('failure', failure, identityLimits.failureBytesMax);
  const connected = values.connections.filter((each) => each.values.connections > 0).map((each) => each.values.root);
  const own = ownRoot === '' ? [] : [ownRoot];
  for (const [field, ids] of Object.entries({ roots, own_root: own, connections: connected })) {
    if (!ids.every((id) => /^[0-9a-f]{16}$/.test(id)))
      throw invalidField(field, 'must name roots by 16 hexadecimal digits');
  }
  return {
    ...name,
    program,
    expiresMs: values.expiry_time_ms,
    failure,
    roots,
    usedRoots: [...own, ...connected],
    callers: values.callers.map(seenCallerOf),
    keptRule: keptRule && ruleOf('kept_rule', keptRule),
    keptTls: keptTls && tlsOf(keptTls),
    run: values.run && runOf(values.run),
  };
}

export function parseGetTrust(bytes: Uint8Array): void {
  decodeRequest(tables.GetTrustRequest, bytes);
}

export function parseSetTrust(bytes: Uint8Array): SetTrustRequest {
  const { force, if_revision: ifRevision, reason, trust } = decodeRequest(tables.SetTrustRequest, bytes).values;
  checkReason('reason', reason);
  if (trust === undefined || trust.values.roots.length === 0)
    throw invalidField('trust.roots', 'needs at least one root');
  if (trust.unknownFields > 0) throw tooNewField('trust');
  const roots = trust.values.roots.map((root, i) => checkedRoot(`trust.roots[${i}]`, root));
  if (new Set(roots).size < roots.length) throw invalidField('trust.roots', 'has a root twice; name it once');
  const domain = trust.values.domain || defaultTrustDomain;
  checkBytesMax('trust.domain', domain, identityLimits.domainBytesMax);
  if (!domain.split('.').every((label) => /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(label))) {
    throw invalidField('trust.domain', 'must be a DNS name in lower case, such as example.org');
  }
  const lifetimeMs = trust.values.lifetime_ms || identityLimits.lifetimeMsDefault;
  checkRange('trust.lifetime_ms', lifetimeMs, identityLimits.lifetimeMsMin, identityLimits.lifetimeMsMax);
  return { trust: { roots, domain, lifetimeMs }, ifRevision, reason, force };
}

export function parseGetCallers(bytes: Uint8Array): ServiceName {
  const { namespace, service } = decodeRequest(tables.GetCallersRequest, bytes).values;
  if (service !== '') checkService('service', service);
  return { namespace: checkedNamespace('namespace', namespace), service };
}

export function parseSetCallers(bytes: Uint8Array): SetCallersRequest {
  const { values } = decodeRequest(tables.SetCallersRequest, bytes);
  const { force, if_revision: ifRevision, reason, rule } = values;
  checkReason('reason', reason);
  return { ...nameIn(values), rule: rule && ruleOf('rule', rule), ifRevision, reason, force };
}

export function parseForgetPrograms(bytes: Uint8Array): ForgetProgramsRequest {
  const { values } = decodeRequest(tables.ForgetProgramsRequest, bytes);
  checkReason('reason', values.reason);
  return { ...nameIn(values), programs: values.programs, reason: values.reason };
}

function runOf({ values }: NonNullable<Synced['run']>): ProgramRun {
  const {
    cluster_id: clusterId,
    has_stopped: hasStopped,
    id,
    is_listening: isListening,
    relay_address: relayAddress,
    revision,
  } = values;
  checkProgramName('run.id', id);
  if (relayAddress !== '') checkProgramName('run.relay_address', relayAddress);
  return { id, clusterId, revision, hasStopped, relayAddress, isListening };
}

function checkProgramName(field: string, text: string): void {
  checkBytesMax(field, text, identityLimits.programBytesMax);
  if (!/^[ -~]+$/.test(text)) throw invalidField(field, 'must be a name of printable ASCII characters');
}

function nameIn({ namespace, service }: ServiceName, prefix: string = ''): ServiceName {
  checkService(prefix || 'service', service);
  const name = { namespace: checkedNamespace(prefix || 'namespace', namespace), service };
  if (trustDomainOf(spiffeIdOf(defaultTrustDomain, name)) !== undefined) return name;
  throw invalidField(prefix || 'service', 'cannot be part of a SPIFFE ID; choose a name other than "." and ".."');
}

function ruleOf(field: string, { unknownFields, values }: NonNullable<Synced['kept_rule']>): GivenRule {
  // Ignoring unknown fields could admit callers that the rule rejects.
  if (unknownFields > 0) throw tooNewField(field);
  const { callers, cluster_id: clusterId, identity } = values;
  const mode = callerModes[values.mode - 1];
  if (mode === undefined) throw invalidField(`${field}.mode`, `must be one of ${callerModes.join(', ')}`);
  if (identity !== '') checkSpiffeId(`${field}.identity`, identity);
  checkBytesMax(`${field}.cluster_id`, clusterId, clusterIdBytesMax);
  for (const [i, caller] of callers.entries()) {
    const slash = caller.indexOf('/');
    if (caller.includes(':')) checkSpiffeId(`${field}.callers[${i}]`, caller);
    else
      nameIn(
        { namespace: caller.slice(0, Math.max(0, slash)), service: caller.slice(slash + 1) },
        `${field}.callers[${i}]`,
      );
  }
  return { mode, identity, callers, clusterId };
}

function seenCallerOf({ values }: Synced['callers'][number], i: number): SeenCaller {
  const { before_report: beforeReport, name, rejected, time_ms: timeMs } = values;
  const proof = proofs[values.proof - 1];
  if (proof === undefined) throw invalidField(`callers[${i}].proof`, 'is required');
  if (proof === 'identity') checkSpiffeId(`callers[${i}].name`, name);
  else if (name.length > addressBytesMax || isIP(name) === 0)
    throw invalidField(`callers[${i}].name`, 'must be an IP address');
  return { proof, name, timeMs, rejected, beforeReport };
}

function checkSpiffeId(field: string, id: string): void {
  if (trustDomainOf(id) === undefined)
    throw invalidField(field, `must be a SPIFFE ID of at most 400 bytes, such as ${spiffeExample}`);
}

/** Node.js aborts on some other keys, such as the point at infinity, so the form is checked first. */
function checkedKey(der: Uint8Array): Uint8Array {
  const key = Buffer.from(der);
  try {
    const isP256 = key.length === p256.bytes && key.subarray(0, p256.prefix.length).equals(p256.prefix);
    // This throws unless the point is on the curve.
    if (isP256 && createPublicKey({ key, format: 'der', type: 'spki' }).type === 'public') return key;
  } catch {
    // Fall through to the error below.
  }
  throw invalidField('public_key', 'must be an uncompressed key on the curve P-256, as SubjectPublicKeyInfo in DER');
}

/** Only the certificate: a key that was given by mistake must not get into the log. */
function checkedRoot(field: string, text: string): string {
  checkBytesMax(field, text, identityLimits.rootBytesMax);
  try {
    const [root, ...further] = pemParts(text).map((part) => new X509Certificate(part));
    const hasDates = root !== undefined && Date.parse(root.validFrom) >= 0 && Date.parse(root.validTo) > 0;
    if (hasDates && further.length === 0 && hasSigned(root, root)) return root.toString();
  } catch {
    // Fall through to the error below.
  }
  throw invalidField(
    field,
    'must be one self-signed CA certificate as PEM, and nothing else; see `rollcall certs issuers`',
  );
}
