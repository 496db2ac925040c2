import { apiLimits } from '../../../base/limits/api-limits.ts';
import { placedId, nodeService } from '../../../base/instances/placed-id.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { isInstanceName } from '../../../core/state-machine/names.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { Fields } from '../body.ts';
import { type CheckedService, type DefinedCheck, definedCheck, removeAfterMsDefault } from './check-definition.ts';
import { BadRequest } from '../parameters.ts';
import { isShallow, nestingMax, type ConsulFields, type StoredCheck, type StoredNode } from './consul-fields.ts';

export type Spec = rollcall.v1.InstanceSpec.$Properties;

const { CheckKind, InstanceStatus } = rollcall.v1;
/** The native weight that corresponds to Consul's weight 1. */
const weightOfOne = 100;

export interface Definition {
  readonly fields: Fields;
  readonly namespace: string;
  readonly node: StoredNode;
  /** True for `agent/`; false for `catalog/`, where clients report the health themselves. */
  readonly isOfAgent: boolean;
  /** Remove existing checks that the definition does not name. */
  readonly replacesChecks: boolean;
  /** Why the node is in maintenance. Undefined: it is not. */
  readonly nodeMaintenance?: string | undefined;
}

export interface FormerRegistration {
  readonly spec: Spec;
  readonly written: ConsulFields;
}

/**
 * Converts a service definition to an instance. Existing checks keep their reported status, since programs register
 * again while they run.
 *
 * @param former Undefined for a new instance.
 * @param authorize Applied to each check of the definition.
 * @throws BadRequest
 */
export function specOf(
  { fields, isOfAgent, namespace, node, nodeMaintenance, replacesChecks }: Definition,
  former: FormerRegistration | undefined,
  authorize: (check: DefinedCheck) => DefinedCheck = (check) => check,
): Spec {
  const name = fields.text('Name') || fields.text('Service');
  if (name === '') throw new BadRequest('Missing service name');
  const id = fields.text('ID') || name;
  const isNode = name === nodeService;
  const given = fields.text('Address');
  const ports = portsIn(fields);
  const port = fields.whole('Port') || (ports[0]?.port ?? 0);
  const service: CheckedService = { id, name, address: given || node.address, port };
  const checks = isOfAgent ? checksOf(fields, service).map(authorize) : [];
  const tags = fields.texts('Tags');
  const ownTags = [...new Set(tags)].filter((tag) => tag !== '' && Buffer.byteLength(tag) <= apiLimits.tagBytesMax);
  const weights = fields.part('Weights');
  const warningWeight = weights?.whole('Warning') ?? 1;
  const tagged = taggedOf(fields);
  const written = {
    id,
    node,
    ...(isNode ? { isNode: true as const } : {}),
    ...(isOfAgent ? { agent: true as const } : {}),
    ...(name === name.toLowerCase() ? {} : { name }),
    ...(ownTags.length === tags.length ? {} : { tags }),
    ...(given === '' ? { isAtNode: true as const } : {}),
    ...(tagged === undefined ? {} : { tagged }),
    ...(warningWeight === 1 ? {} : { warningWeight }),
    ...(fields.flag('EnableTagOverride') ? { override: true as const } : {}),
    ...(fields.has('Kind') ? { kind: fields.text('Kind') } : {}),
    ...(fields.has('SocketPath') ? { socketPath: fields.text('SocketPath') } : {}),
    ...othersIn(fields),
    maintenance: former?.written.maintenance,
    nodeMaintenance: isNode ? former?.written.nodeMaintenance : nodeMaintenance,
  };
  const spec = {
    namespace,
    service: name.toLowerCase(),
    // A Consul id is unique only on its node.
    id: placedId(id, isOfAgent ? service.address : node.name),
    endpoints: [
      { name: ports[0]?.name ?? 'main', protocol: protocolOf(fields, checks), address: service.address, port },
      ...ports.slice(1).map((each) => ({ ...each, protocol: 'tcp', address: service.address })),
    ],
    tags: ownTags,
    metadata: { ...fields.pairs('Meta') },
    ...(former?.spec.status === undefined ? {} : { status: former.spec.status }),
    ...(weights === undefined ? {} : { weight: Math.min(weights.whole('Passing') * weightOfOne, apiLimits.weightMax) }),
  };
  return withChecks({ spec, written }, continued(checks, former, replacesChecks));
}

/** Undefined if no instance can have such a name. */
export function nodeRecordName(namespace: string, node: string): InstanceName | undefined {
  const name = { namespace, service: nodeService, id: placedId(node, node) };
  return isInstanceName(name) ? name : undefined;
}

/** An instance that a client of Consul has registered. */
export interface Registration {
  readonly spec: Spec;
  readonly written: Omit<ConsulFields, 'checks'>;
}

/** Returns the spec with these checks, and with the status that follows from them. */
export function withChecks({ spec, written }: Registration, checks: readonly DefinedCheck[]): Spec {
  // A host check replaces Consul's `serfHealth`, which detects a dead machine.
  const fallback =
    written.agent === true ? { kind: CheckKind.CHECK_KIND_HOST, removeAfterMs: removeAfterMsDefault } : undefined;
  const [check = fallback, ...moreChecks] = checks.flatMap(({ native }) => native ?? []);
  const { check: _, moreChecks: __, ...others } = spec;
  const isCritical = checks.some((each) => each.written.status === 'critical');
  const isOut = spec.status !== InstanceStatus.INSTANCE_STATUS_UP;
  const isAwaited = isOut && checks.some(({ native }) => native?.awaitsPass === true);
  const status =
    (written.maintenance ?? written.nodeMaintenance) !== undefined
      ? InstanceStatus.INSTANCE_STATUS_DRAINING
      : isCritical
        ? InstanceStatus.INSTANCE_STATUS_DOWN
        : isAwaited
          ? InstanceStatus.INSTANCE_STATUS_STARTING
          : InstanceStatus.INSTANCE_STATUS_UP;
  const whole: ConsulFields = { ...written, checks: checks.map((each) => each.written) };
  return {
    ...others,
    status,
    ...(check === undefined ? {} : { check, moreChecks }),
    consul: JSON.stringify(whole),
  };
}

/** Pairs each stored check with its native check. */
export function checksIn(spec: Spec, { checks }: ConsulFields): readonly DefinedCheck[] {
  const natives = [spec.check ?? [], spec.moreChecks ?? []].flat();
  return checks.map((written) => ({ written, native: isRun(written) ? natives.shift() : undefined }));
}

function checksOf(fields: Fields, service: CheckedService): readonly DefinedCheck[] {
  const single = fields.part('Check');
  const all = [...(single === undefined ? [] : [single]), ...fields.parts('Checks')];
  const base = `service:${service.id}`;
  const checks = all.map((each, i) => definedCheck(each, service, all.length === 1 ? base : `${base}:${i + 1}`));
  const untyped = checks.find(({ written }) => written.type === '');
  if (untyped !== undefined) throw new BadRequest('Invalid check: TTL must be > 0 or Interval must be > 0');
  const ids = new Set(checks.map(({ written }) => written.id));
  if (ids.size < checks.length) throw new BadRequest('Invalid check: two checks have the same CheckID');
  return checks;
}

/** Whether the check has a native check. */
function isRun({ status, type }: StoredCheck): boolean {
  return status === undefined || type === 'ttl';
}

/** Carries over the status and output of existing checks. */
function continued(
  checks: readonly DefinedCheck[],
  former: FormerRegistration | undefined,
  replacesChecks: boolean,
): readonly DefinedCheck[] {
  if (former === undefined) return checks;
  const known = checksIn(former.spec, former.written);
  const others = known.filter(({ written: { id } }) => !checks.some(({ written }) => written.id === id));
  return [
    ...checks.map(({ native, written }) => {
      const before = known.find((each) => each.written.id === written.id);
      const { output, status } = before?.written ?? {};
      if (written.status === undefined || status === undefined) return { native, written };
      return { native, written: { ...written, status, ...(output === undefined ? {} : { output }) } };
    }),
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
function protocolOf(fields: Fields, checks: readonly DefinedCheck[]): string {
  const secure = fields.pairs('Meta')['secure'];
  const http = checks.find(({ written }) => written.type === 'http')?.native;
  if (secure === 'true' || http?.tls === true) return 'https';
  if (secure === 'false' || http !== undefined) return 'http';
  return checks.some(({ written }) => written.type === 'grpc') ? 'grpc' : 'tcp';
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
