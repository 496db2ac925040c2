import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { placedId, nodeService } from '../../../domain/instances/placed-id.ts';
import { consulWeightUnit } from '../../../domain/instances/registration-source.ts';
import { isInstanceName } from '../../../core/state-machine/names.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { Fields } from '../body.ts';
import { type CheckedService, type DefinedCheck, definedCheck } from './check-definition.ts';
import { BadRequest } from '../parameters.ts';
import { isShallow, nestingMax, type ConsulFields, type StoredNode } from './consul-fields.ts';
import { translatedCheck } from './native-check.ts';
import { hostIn, splitMeta, versionAndLocality } from './service-fields.ts';
import { checksIn, continuedCheck, type Registration, type Spec, withChecks } from './stored-checks.ts';

export interface Definition {
  readonly fields: Fields;
  readonly namespace: string;
  readonly node: StoredNode;
  /** True for `agent/`; false for `catalog/`, where clients report the health themselves. */
  readonly isOfAgent: boolean;
  /** Remove existing checks that the definition does not name. */
  readonly replacesChecks: boolean;
  /** The caller is `rollcall agent`, which runs the checks. Needs feature level 9. */
  readonly agentRuns?: boolean | undefined;
  /** An agent or a trusted proxy has named the node. */
  readonly isDirect?: boolean | undefined;
  /** Leave registrations with the same id alone, unless they are of the same service. */
  readonly keepsOtherServices?: boolean;
}

/** The state into which a definition is registered. */
export interface DefinitionContext {
  readonly name: InstanceName;
  /** Undefined for a new instance. */
  readonly former: Registration | undefined;
  /** The cluster's feature level allows a state for each check. */
  readonly isSeparate: boolean;
  /** Why the node is in maintenance. Undefined: it is not. */
  readonly nodeMaintenance: string | undefined;
  /** Applied to each check of the definition. */
  readonly authorize: (check: DefinedCheck) => DefinedCheck;
}

/** @throws BadRequest */
export function serviceIn({ agentRuns = false, fields, node }: Definition, isSeparate: boolean): CheckedService {
  const name = fields.text('Name') || fields.text('Service');
  if (name === '') throw new BadRequest('Missing service name');
  const given = fields.text('Address') || node.address;
  const port = fields.whole('Port') || (portsIn(fields)[0]?.port ?? 0);
  const address = isSeparate ? hostIn(given) : given;
  return {
    id: fields.text('ID') || name,
    name,
    address,
    port,
    node: node.name,
    isSeparate,
    agentRuns: agentRuns && isSeparate,
  };
}

/**
 * Converts a service definition to an instance.
 *
 * @throws BadRequest
 */
export function specOf(definition: Definition, context: DefinitionContext): Spec {
  const { fields, isOfAgent, node, replacesChecks } = definition;
  const { former, isSeparate } = context;
  const service = serviceIn(definition, isSeparate);
  const { address, id, name, port } = service;
  const isNode = name === nodeService;
  const given = fields.text('Address');
  const ports = portsIn(fields);
  const definitions = isOfAgent ? checkDefinitionsIn(fields, service) : [];
  const checks = checksOf(definitions, service).map(context.authorize);
  const tags = fields.texts('Tags');
  const ownTags = [...new Set(tags)]
    .filter((tag) => tag !== '' && Buffer.byteLength(tag) <= apiLimits.tagBytesMax)
    .slice(0, apiLimits.tagsMax);
  const [metadata, meta] = isSeparate ? splitMeta(fields.pairs('Meta')) : [fields.pairs('Meta')];
  const { warningWeight = 1, ...weight } = weightsIn(fields);
  const tagged = taggedOf(fields);
  const written = {
    id,
    node,
    ...(isNode ? { isNode: true as const } : {}),
    ...(isOfAgent || former?.written.agent ? { agent: true as const } : {}),
    ...(name === name.toLowerCase() ? {} : { name }),
    ...(ownTags.length === tags.length ? {} : { tags }),
    ...(given === '' ? { isAtNode: true as const } : given === address ? {} : { address: given }),
    ...(tagged === undefined ? {} : { tagged }),
    ...(warningWeight === 1 ? {} : { warningWeight }),
    ...(fields.flag('EnableTagOverride') ? { override: true as const } : {}),
    ...(fields.has('Kind') ? { kind: fields.text('Kind') } : {}),
    ...(fields.has('SocketPath') ? { socketPath: fields.text('SocketPath') } : {}),
    ...othersIn(fields),
    maintenance: former?.written.maintenance,
    nodeMaintenance: isNode ? former?.written.nodeMaintenance : context.nodeMaintenance,
    ...(isSeparate && { meta, ...separateFields(definition, former?.written) }),
  };
  // A change through the catalog lacks the checks from which the protocol was inferred.
  const knownProtocol = !isOfAgent && former?.written.agent ? former.spec.endpoints?.[0]?.protocol : undefined;
  const protocol = knownProtocol ?? protocolOf(fields, definitions);
  const spec = {
    ...context.name,
    endpoints: [
      { name: ports[0]?.name ?? 'main', protocol, address, port },
      ...ports.slice(1).map((each) => ({ ...each, protocol: 'tcp', address })),
    ],
    tags: ownTags,
    metadata: { ...metadata },
    ...versionAndLocality(metadata),
    ...(former && { status: former.spec.status ?? null, consul: former.spec.consul ?? null }),
    ...weight,
  };
  return withChecks(spec, { written, checks: continued(checks, former, replacesChecks) });
}

function weightsIn(fields: Fields): { readonly weight?: number; readonly warningWeight?: number } {
  const weights = fields.part('Weights');
  if (weights === undefined) return {};
  if (fields.entries('Weights').some(([, value]) => typeof value === 'number' && value < 0)) {
    throw new BadRequest('Invalid Weights: Passing must be greater than 0, and Warning at least 0');
  }
  const weight = Math.min(weights.whole('Passing') * consulWeightUnit, apiLimits.weightMax);
  return { weight, warningWeight: weights.whole('Warning') };
}

function separateFields(definition: Definition, former: Partial<ConsulFields> = {}): Partial<ConsulFields> {
  const { hostFailure, nodeDigest, nodeStatus, owner } = former;
  const { agentRuns, isDirect } = definition.isOfAgent ? definition : former;
  const origin = { agentRuns: agentRuns || undefined, isDirect: isDirect || undefined };
  return { separate: true, ...origin, hostFailure, nodeDigest, nodeStatus, owner };
}

/** Undefined if no instance can have such a name. */
export function nodeRecordName(namespace: string, node: string): InstanceName | undefined {
  const name = { namespace, service: nodeService, id: placedId(node, node) };
  return isInstanceName(name) ? name : undefined;
}

/** Skips an empty `Check`, which is how Go encodes a missing one. */
function checkDefinitionsIn(fields: Fields, service: CheckedService): readonly Fields[] {
  const isDefined = (check: Fields): boolean =>
    translatedCheck(check, service).type !== '' ||
    ['CheckID', 'Name', 'Status', 'Notes'].some((name) => check.has(name)) ||
    ['Interval', 'Timeout', 'DeregisterCriticalServiceAfter'].some((name) => check.durationMs(name));
  return [...[fields.part('Check') ?? []].flat().filter(isDefined), ...fields.parts('Checks')];
}

function checksOf(all: readonly Fields[], service: CheckedService): readonly DefinedCheck[] {
  const base = `service:${service.id}`;
  const checks = all.map((each, i) => definedCheck(each, service, all.length === 1 ? base : `${base}:${i + 1}`));
  const untyped = checks.find(({ written }) => written.type === '');
  if (untyped !== undefined) throw new BadRequest('Invalid check: TTL must be > 0 or Interval must be > 0');
  const ids = new Set(checks.map(({ written }) => written.id));
  if (ids.size < checks.length) throw new BadRequest('Invalid check: two checks have the same CheckID');
  return checks;
}

/** Carries over the status and output of existing checks. */
function continued(
  checks: readonly DefinedCheck[],
  former: Registration | undefined,
  replacesChecks: boolean,
): readonly DefinedCheck[] {
  if (former === undefined) return checks;
  const known = checksIn(former);
  const others = known.filter(({ written: { id } }) => !checks.some(({ written }) => written.id === id));
  return [
    ...checks.map((check) =>
      continuedCheck(
        check,
        former.written.checks.find(({ id }) => id === check.written.id),
      ),
    ),
    ...(replacesChecks ? [] : others),
  ];
}

/** The named ports, with the default one first. */
function portsIn(fields: Fields): readonly { readonly name: string; readonly port: number }[] {
  const all = fields.parts('Ports');
  const first = all.find((each) => each.flag('Default')) ?? all[0];
  return [...(first === undefined ? [] : [first]), ...all.filter((each) => each !== first)].map((each) => {
    return { name: each.text('Name').toLowerCase(), port: each.whole('Port') };
  });
}

function othersIn(fields: Fields): Pick<ConsulFields, 'others'> {
  const ports = fields.parts('Ports').map((each) => {
    return { Name: each.text('Name'), Port: each.whole('Port'), Default: each.flag('Default') };
  });
  const given = ['Proxy', 'Connect', 'Locality'].flatMap((name): (readonly [string, unknown])[] => {
    const value = Object.fromEntries(fields.entries(name));
    if (!isShallow(value))
      throw new BadRequest(`Request decode failed: ${name} is nested deeper than ${nestingMax} levels`);
    return Object.keys(value).length === 0 ? [] : [[name, value]];
  });
  if (ports.length > 0) given.push(['Ports', ports]);
  return given.length === 0 ? {} : { others: Object.fromEntries(given) };
}

/** Infers the protocol, which native clients need. */
function protocolOf(fields: Fields, checks: readonly Fields[]): string {
  const secure = fields.pairs('Meta')['secure'];
  const http = checks.find((check) => check.has('HTTP'))?.text('HTTP');
  if (secure === 'true' || /^https:/i.test(http ?? '')) return 'https';
  if (secure === 'false' || http !== undefined) return 'http';
  return checks.some((check) => check.has('GRPC')) ? 'grpc' : 'tcp';
}

function taggedOf(service: Fields): ConsulFields['tagged'] {
  const entries = service.entries('TaggedAddresses');
  if (entries.length === 0) return undefined;
  return Object.fromEntries(
    entries.map(([name, value]) => {
      const fields = new Fields(value, `TaggedAddresses.${name}`);
      return [name, { Address: fields.text('Address'), Port: fields.whole('Port') }];
    }),
  );
}
