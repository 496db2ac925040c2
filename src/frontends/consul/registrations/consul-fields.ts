import { nodeService } from '../../../domain/instances/placed-id.ts';
import { aliasMarker } from '../../../registry/api/alias-marker.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import type { rollcall } from '../../../gen/rollcall.js';

export type Instance = rollcall.v1.InstanceView.$Properties;

export type Status = 'passing' | 'warning' | 'critical';

/** A check as its owner has registered it. */
export interface StoredCheck {
  readonly id: string;
  readonly name: string;
  readonly notes?: string;
  /** Such as `ttl`; '': nobody runs it, and its owner changes the status. */
  readonly type: string;
  /** The id of another service on the node, whose status this check mirrors. */
  readonly alias?: string;
  /** The identity that must be allowed to read that service; from feature level 9 on. */
  readonly aliasOwner?: string;
  /**
   * The alias has resolved to a service that its owner may register, and follows no other; from feature level 10 on.
   */
  readonly isAliasBound?: true;
  /** The status that the owner reports. Undefined if the members run the check. */
  readonly status?: Status;
  readonly output?: string | undefined;
  readonly interval?: string;
  readonly timeout?: string;

  // The other fields need feature level 9.

  /** The node's agent runs the check, and reports its status. */
  readonly byAgent?: true | undefined;
  /** The members' result, which overrides `status`: a rollcall.v1.CheckFailure, or one of `remarks`. */
  readonly failure?: number | undefined;
  /** The probe has never passed. */
  readonly pending?: true | undefined;
  /** The part of the definition that members do not honour. Shown in the output. */
  readonly limitation?: string | undefined;
  /** This field and the next four are set if the native check cannot express them. Also the TTL. */
  readonly intervalMs?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly removeAfterMs?: number | undefined;
  /** The Host header. */
  readonly authority?: string | undefined;
  readonly noRedirects?: true | undefined;
  /** The `Definition` of a catalog check, for external monitors. */
  readonly definition?: Readonly<Record<string, string | true>> | undefined;
}

/** Where an instance runs, as Consul's clients see it: a machine with an agent, or one that the catalog names. */
export interface StoredNode {
  readonly name: string;
  readonly address: string;
  readonly id?: string;
  readonly meta?: Readonly<Record<string, string>>;
  readonly tagged?: Readonly<Record<string, string>>;
}

/**
 * The content of `InstanceSpec.consul`: the parts of a Consul registration that the other fields cannot express.
 * Default values are omitted.
 */
export interface ConsulFields {
  readonly id: string;
  readonly node: StoredNode;
  /** The instance is the record of a node, and holds the node's own checks. */
  readonly isNode?: true;
  /** Registered through an agent, which would notice if the machine died. */
  readonly agent?: true;
  /** The service name in its original case. */
  readonly name?: string;
  /** The original tags, if one is too long for Rollcall or a duplicate. */
  readonly tags?: readonly string[];
  /** The service has no address of its own, and uses its node's. */
  readonly isAtNode?: true;
  readonly tagged?: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
  readonly warningWeight?: number;
  readonly override?: true;
  readonly kind?: string;
  readonly socketPath?: string;
  /** Service mesh fields, which are returned unchanged. */
  readonly others?: Readonly<Record<string, unknown>>;
  /** The reason, while the service is in maintenance. */
  readonly maintenance?: string | undefined;
  /** The reason, while its node is in maintenance. */
  readonly nodeMaintenance?: string | undefined;
  readonly checks: readonly StoredCheck[];

  // The other fields need feature level 9.

  /** Each check has its own state. Without this, the members' checks share the instance's condition. */
  readonly separate?: true | undefined;
  /** Registered through `rollcall agent`. */
  readonly agentRuns?: true | undefined;
  /** An agent or a trusted proxy has named the node. */
  readonly isDirect?: true | undefined;
  /** In the record of a node: the identity of its agent. */
  readonly owner?: string | undefined;
  /** The result of the host check that replaces `serfHealth` without an agent. */
  readonly hostFailure?: number | undefined;
  /** The worst check of its node, unless that passes; `lost` if the node's agent is gone. */
  readonly nodeStatus?: 'warning' | 'critical' | 'lost' | undefined;
  /** Changes with the node's record, so that blocking queries of the service return. */
  readonly nodeDigest?: string | undefined;
  /** One of its checks, or of its node's, warns. */
  readonly warning?: true | undefined;
  /** The original address, if it has a scheme or port. */
  readonly address?: string | undefined;
  /** The metadata that exceeds the native limit. */
  readonly meta?: Readonly<Record<string, string>> | undefined;
}

const specField = 1;
const writtenField = 13;
const writtenTag = writtenField * 8 + 2;

/** Whether the view has a `consul` field. Must be fast, since it runs for every registration. */
export function hasConsulFields(view: Uint8Array): boolean {
  if (!view.includes(writtenTag)) return false;
  const whole = new WireReader(view);
  while (whole.next()) {
    if (whole.field !== specField) {
      whole.skip();
      continue;
    }
    const spec = whole.message();
    while (spec.next()) {
      if (spec.field === writtenField) return true;
      spec.skip();
    }
    return false;
  }
  return false;
}

/** Returns undefined if the field is empty or invalid. */
export function consulFieldsOf({ spec }: Instance): ConsulFields | undefined {
  const text = spec?.consul ?? '';
  if (text === '') return undefined;
  try {
    const value = JSON.parse(text) as unknown;
    if (!isWhole(value)) return undefined;
    // Permissions cover `spec.service`, so the field must not claim to be another service or a node.
    const isOwnName = value.name === undefined || value.name.toLowerCase() === spec?.service;
    const isOwnKind = value.isNode !== true || spec?.service === nodeService;
    const hidesAlias = value.checks.some(({ alias }) => alias !== undefined) && !text.includes(aliasMarker);
    return isOwnName && isOwnKind && !hidesAlias ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Encoding a deeper value could overflow the stack. */
export const nestingMax = 64;

export function isShallow(value: unknown, levels: number = nestingMax): boolean {
  if (typeof value !== 'object' || value === null) return true;
  return levels > 0 && Object.values(value).every((each) => isShallow(each, levels - 1));
}

type Test = (value: unknown) => boolean;
const isText: Test = (value) => typeof value === 'string';
const isNumber: Test = (value) => typeof value === 'number';
const isPositive: Test = (value) => Number.isSafeInteger(value) && Number(value) > 0;
const isTrue: Test = (value) => value === true;
const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && value.every(test);
const mapOf =
  (test: Test): Test =>
  (value) =>
    isObject(value) && Object.values(value).every(test);

/** Tests for an object that has only these fields, each valid. */
function fields(needed: Readonly<Record<string, Test>>, further: Readonly<Record<string, Test>> = {}): Test {
  const tests = new Map(Object.entries({ ...further, ...needed }));
  return (value) =>
    isObject(value) &&
    Object.keys(needed).every((name) => Object.hasOwn(value, name)) &&
    Object.entries(value).every(([name, each]) => tests.get(name)?.(each) === true);
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

const isStatus: Test = (value) => value === 'passing' || value === 'warning' || value === 'critical';
const isCheck = fields(
  { id: isText, name: isText, type: isText },
  {
    notes: isText,
    alias: isText,
    aliasOwner: isText,
    isAliasBound: isTrue,
    status: isStatus,
    output: isText,
    interval: isText,
    timeout: isText,
    byAgent: isTrue,
    failure: isPositive,
    pending: isTrue,
    limitation: isText,
    intervalMs: isPositive,
    timeoutMs: isPositive,
    removeAfterMs: isPositive,
    authority: isText,
    noRedirects: isTrue,
    definition: mapOf((value) => isText(value) || isTrue(value)),
  },
);
const isNode = fields({ name: isText, address: isText }, { id: isText, meta: mapOf(isText), tagged: mapOf(isText) });
const hasShape = fields(
  { id: isText, node: isNode, checks: listOf(isCheck) },
  {
    isNode: isTrue,
    agent: isTrue,
    name: isText,
    tags: listOf(isText),
    isAtNode: isTrue,
    tagged: mapOf(fields({ Address: isText, Port: isNumber })),
    warningWeight: isNumber,
    override: isTrue,
    kind: isText,
    socketPath: isText,
    others: fields({}, { Proxy: isShallow, Connect: isShallow, Locality: isShallow, Ports: isShallow }),
    maintenance: isText,
    nodeMaintenance: isText,
    separate: isTrue,
    agentRuns: isTrue,
    isDirect: isTrue,
    owner: isText,
    hostFailure: isPositive,
    nodeStatus: (value) => value === 'warning' || value === 'critical' || value === 'lost',
    nodeDigest: isText,
    warning: isTrue,
    address: isText,
    meta: mapOf(isText),
  },
);

/** Any client can set this field, so a malformed one must not break other clients' reads. */
function isWhole(value: unknown): value is ConsulFields {
  return hasShape(value);
}
