import { nodeService } from '../../../base/instances/placed-id.ts';
import { aliasMarker } from '../../../registry/api/alias-marker.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import type { rollcall } from '../../../gen/rollcall.js';

/** As the state has it. */
export type Instance = rollcall.v1.InstanceView.$Properties;

export type Status = 'passing' | 'warning' | 'critical';

/** A check as its owner has registered it. */
export interface WrittenCheck {
  readonly id: string;
  readonly name: string;
  readonly notes?: string;
  /** Such as `ttl`; '': nobody runs it, and its owner changes the status. */
  readonly type: string;
  /** The id of another service on its node, whose status it has. */
  readonly alias?: string;
  /** The identity that must be allowed to read that service; from feature level 9 on. */
  readonly aliasOwner?: string;
  /** What the owner says. Undefined: the members check, and their verdict is the status. */
  readonly status?: Status;
  readonly output?: string;
  readonly interval?: string;
  readonly timeout?: string;
}

/** Where an instance runs, as Consul's clients see it: a machine with an agent, or one that the catalog names. */
export interface WrittenNode {
  readonly name: string;
  readonly address: string;
  readonly id?: string;
  readonly meta?: Readonly<Record<string, string>>;
  readonly tagged?: Readonly<Record<string, string>>;
}

/**
 * What a client of Consul has registered, as far as the other fields of the instance cannot say it: the content of
 * `InstanceSpec.consul`. What is as usual is left out.
 */
export interface Written {
  readonly id: string;
  readonly node: WrittenNode;
  /** It stands for the node itself, with the checks that belong to no service. */
  readonly isNode?: true;
  /** Registered through an agent, which would notice if the machine died. */
  readonly agent?: true;
  /** The name of the service with its upper case. */
  readonly name?: string;
  /** All of them, if one is too long for Rollcall, or there twice. */
  readonly tags?: readonly string[];
  /** The instance names no address of its own: that of its node counts. */
  readonly isAtNode?: true;
  readonly tagged?: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
  readonly warningWeight?: number;
  readonly override?: true;
  readonly kind?: string;
  readonly socketPath?: string;
  /** Rollcall has no service mesh, and gives these back as they came. */
  readonly others?: Readonly<Record<string, unknown>>;
  /** In maintenance, and why. */
  readonly maintenance?: string | undefined;
  /** The same for its whole node. */
  readonly nodeMaintenance?: string | undefined;
  readonly checks: readonly WrittenCheck[];
}

const specField = 1;
const writtenField = 13;
const writtenTag = writtenField * 8 + 2;

/** Whether a client of Consul has registered it. Each registration passes here, and most have none. */
export function isWritten(view: Uint8Array): boolean {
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

/** Undefined: it was registered in another way, or this version does not understand what is there. */
export function writtenIn({ spec }: Instance): Written | undefined {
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
const isTrue: Test = (value) => value === true;
const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && value.every(test);
const mapOf =
  (test: Test): Test =>
  (value) =>
    isObject(value) && Object.values(value).every(test);

/** Fields and nothing else, each as its test wants it. */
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
    status: isStatus,
    output: isText,
    interval: isText,
    timeout: isText,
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
  },
);

/** Any program can register an instance with this field. A wrong one must not spoof or spoil what others read. */
function isWhole(value: unknown): value is Written {
  return hasShape(value);
}
