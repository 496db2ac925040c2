import type protobuf from 'protobufjs';
import type descriptor from 'protobufjs/ext/descriptor.js';
import { join, relative } from 'node:path';
import { packagePath } from '../../base/package-path.ts';
import { must } from '../../base/assert.ts';
import { listPackageFolder, readPackageFile } from '../../base/system-files.ts';
import { requireOf } from '../../base/system-program.ts';

const protoFolder = packagePath('proto');
const publicFolder = 'rollcall/v1';
/** The messages that errors carry. No public file imports it, but tools look them up by name. */
const detailsFile = 'google/rpc/error_details.proto';

/** Packages that are loaded on first use, during a call. */
interface Packages {
  readonly protobufjs: typeof protobuf;
  readonly 'protobufjs/ext/descriptor.js': typeof descriptor;
}
const load = requireOf(import.meta.filename) as <Name extends keyof Packages>(name: Name) => Packages[Name];

type File = Required<
  Pick<descriptor.IFileDescriptorProto, 'name' | 'package' | 'syntax' | 'messageType' | 'enumType' | 'service'>
> & { readonly dependency: string[] };

/**
 * The encoded google.protobuf.FileDescriptorProto of each public proto file, its imports, and the error details. Equal
 * to the output of protoc, because tools such as grpcurl check it.
 */
export function fileDescriptors(): Buffer[] {
  const { Enum, Namespace, Root, Service, Type, util } = load('protobufjs');
  const { FileDescriptorProto } = load('protobufjs/ext/descriptor.js');
  const root = new Root();
  root.resolvePath = (_origin, target) => join(protoFolder, target);
  const names = listPackageFolder(join(protoFolder, publicFolder)).filter((name) => name.endsWith('.proto'));
  // This is the only way to tell protobufjs how to read a file.
  const { fs } = util;
  util.fs = { readFileSync: readPackageFile };
  try {
    root.loadSync([...names.sort().map((name) => `${publicFolder}/${name}`), detailsFile], { keepCase: true });
  } finally {
    util.fs = fs;
  }
  root.resolveAll();

  const files = new Map<string, File>();
  const describe = (namespace: protobuf.NamespaceBase): void => {
    for (const nested of namespace.nestedArray) {
      if (nested instanceof Type) {
        const file = fileOf(files, nested);
        file.messageType.push(messageDescriptor(nested));
        for (const { resolvedType } of nested.fieldsArray) addDependency(file, resolvedType);
      } else if (nested instanceof Enum) fileOf(files, nested).enumType.push(nested.toDescriptor());
      else if (nested instanceof Service) fileOf(files, nested).service.push(nested.toDescriptor());
      else if (nested instanceof Namespace) describe(nested);
    }
  };
  describe(root);
  return [...files.values()].map((file) => Buffer.from(FileDescriptorProto.encode(file).finish()));
}

function fileOf(files: Map<string, File>, type: protobuf.ReflectionObject): File {
  const name = fileNameOf(type);
  const known = files.get(name);
  if (known !== undefined) return known;
  const packageName = must(type.parent, 'package of a type').fullName.slice(1);
  const none = { dependency: [], messageType: [], enumType: [], service: [] };
  const file = { name, package: packageName, syntax: 'proto3', ...none };
  files.set(name, file);
  return file;
}

/** Any and Duration are built into protobufjs, which does not know their files. */
function fileNameOf({ filename, name }: protobuf.ReflectionObject): string {
  return filename === null ? `google/protobuf/${name.toLowerCase()}.proto` : relative(protoFolder, filename);
}

function addDependency(file: File, type: protobuf.ReflectionObject | null): void {
  const name = type === null ? file.name : fileNameOf(type);
  if (name !== file.name && !file.dependency.includes(name)) file.dependency.push(name);
}

/** Corrects protobufjs, which names map entries after their field and uses relative type names. */
function messageDescriptor(type: protobuf.Type): descriptor.IDescriptorProto {
  const message = type.toDescriptor('proto3');
  const entries = message.nestedType ?? [];
  for (const [i, field] of type.fieldsArray.entries()) {
    const described = must(message.field?.[i], 'descriptor of a field');
    if (field.map) {
      const entry = must(
        entries.find(({ name }) => name === described.typeName),
        'entry of a map',
      );
      entry.name = `${field.name.replace(/(?:^|_)(.)/g, (_all, letter: string) => letter.toUpperCase())}Entry`;
      described.typeName = `${type.fullName}.${entry.name}`;
    } else if (field.resolvedType !== null) described.typeName = field.resolvedType.fullName;
  }
  return message;
}
