import {
  type DescField,
  type DescMessage,
  type DescMethod,
  type DescMethodUnary,
  type FileRegistry,
  fromBinary,
} from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { must } from '../../base/assert.ts';
import { guardedName } from '../../registry/auth/permissions.ts';
import { typesIn } from '../../daemon/http/descriptors.ts';

/** One method of the JSON API. */
export interface ApiMethod {
  /** Such as `/api/v1/traffic/resolve`. */
  readonly path: string;
  /** The name used in permissions and metrics. */
  readonly name: string;
  /** Read-only methods also accept GET. */
  readonly isRead: boolean;
  readonly method: DescMethodUnary;
}

export interface ApiTypes {
  readonly registry: FileRegistry;
  readonly methods: ReadonlyMap<string, ApiMethod>;
}

const packageName = 'rollcall.v1';
const reads = /^(?:Get|List|Discover|Resolve|Explain|Status|WhoAmI|History)/;

/** @param files Each an encoded google.protobuf.FileDescriptorProto. */
export function apiTypesOf(files: readonly Uint8Array[]): ApiTypes {
  const registry = typesIn(files.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes)));
  const methods = new Map<string, ApiMethod>();
  for (const service of [...registry].filter((each) => each.kind === 'service')) {
    if (service.file.proto.package !== packageName) continue;
    for (const method of service.methods) {
      if (!isUnary(method)) continue;
      const path = `/api/v1/${kebab(service.name)}/${kebab(method.name)}`;
      const name = guardedName(`/${service.typeName}/${method.name}`);
      methods.set(path, { path, name, isRead: reads.test(method.name), method });
    }
  }
  return { registry, methods };
}

/** Looks up an API message type, such as `WatchResponse`. */
export function messageNamed(name: string, { registry }: Pick<ApiTypes, 'registry'>): DescMessage {
  return must(registry.getMessage(`${packageName}.${name}`), `a message ${name}`);
}

/** The field that a path such as `filter.tags` names; by its name in the proto file, or in JSON. */
export function fieldAt(message: DescMessage, path: readonly string[]): DescField | undefined {
  const [name, ...rest] = path;
  const field = message.fields.find((each) => each.name === name || each.jsonName === name);
  if (rest.length === 0 || field === undefined) return field;
  return field.fieldKind === 'message' ? fieldAt(field.message, rest) : undefined;
}

/** `ListChanges` as `list-changes`. */
function kebab(name: string): string {
  return name.replace(/(?<=[a-z])(?=[A-Z])/g, '-').toLowerCase();
}

function isUnary(method: DescMethod): method is DescMethodUnary {
  return method.methodKind === 'unary';
}
