import { create, createFileRegistry, type FileRegistry } from '@bufbuild/protobuf';
import {
  type DescriptorProto,
  type EnumDescriptorProto,
  type FileDescriptorProto,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt';

/**
 * Builds a type registry from the proto descriptors that a server sent. Servers omit what their language does not need:
 * Node servers omit type packages and imports, Python servers omit JSON names.
 *
 * @throws Error if anything else is missing.
 */
export function typesIn(files: readonly FileDescriptorProto[]): FileRegistry {
  new Repair(files).run();
  return createFileRegistry(create(FileDescriptorSetSchema, { file: importsFirst(files) }));
}

/** Completes proto files in place. */
class Repair {
  readonly #files: readonly FileDescriptorProto[];
  /** The file that declares each type, keyed by fully qualified name with a leading dot. */
  readonly #owners = new Map<string, FileDescriptorProto>();

  constructor(files: readonly FileDescriptorProto[]) {
    this.#files = files;
    for (const file of files) for (const [name] of typesOf(file)) this.#owners.set(name, file);
  }

  run(): void {
    const present = new Set(this.#files.map(({ name }) => name));
    for (const file of this.#files) {
      // Unused imports may be missing.
      file.dependency = file.dependency.filter((name) => present.has(name));
      const fullName = (name: string, scope: string): string => this.#fullName(name, scope, file);
      for (const [scope, type] of typesOf(file)) {
        if (type.$typeName === 'google.protobuf.EnumDescriptorProto') continue;
        for (const field of type.field) {
          if (field.typeName !== '') field.typeName = fullName(field.typeName, scope);
          field.jsonName ||= field.name.replace(/_+(.?)/g, (_all, letter: string) => letter.toUpperCase());
        }
      }
      for (const method of file.service.flatMap((service) => service.method)) {
        method.inputType = fullName(method.inputType, scopeOf(file));
        method.outputType = fullName(method.outputType, scopeOf(file));
      }
    }
  }

  /** Resolves a type name from the innermost scope outwards, as protoc does, and imports its file. */
  #fullName(name: string, from: string, file: FileDescriptorProto): string {
    let found = name;
    for (let scope = from; !found.startsWith('.'); scope = scope.slice(0, scope.lastIndexOf('.'))) {
      if (scope === '' || this.#owners.has(`${scope}.${name}`)) found = `${scope}.${name}`;
    }
    const owner = this.#owners.get(found);
    if (owner !== undefined && owner !== file && !file.dependency.includes(owner.name)) {
      file.dependency.push(owner.name);
    }
    return found;
  }
}

function scopeOf(file: FileDescriptorProto): string {
  return file.package === '' ? '' : `.${file.package}`;
}

function* typesOf(file: FileDescriptorProto): Generator<[string, DescriptorProto | EnumDescriptorProto]> {
  const inside = function* (
    scope: string,
    types: readonly (DescriptorProto | EnumDescriptorProto)[],
  ): Generator<[string, DescriptorProto | EnumDescriptorProto]> {
    for (const type of types) {
      const name = `${scope}.${type.name}`;
      yield [name, type];
      if (type.$typeName === 'google.protobuf.DescriptorProto')
        yield* inside(name, [...type.nestedType, ...type.enumType]);
    }
  };
  yield* inside(scopeOf(file), [...file.messageType, ...file.enumType]);
}

function importsFirst(files: readonly FileDescriptorProto[]): FileDescriptorProto[] {
  const byName = new Map(files.map((file) => [file.name, file]));
  const ordered = new Set<FileDescriptorProto>();
  const visited = new Set<string>();
  const add = (name: string): void => {
    const file = byName.get(name);
    if (file === undefined || visited.has(name)) return;
    visited.add(name);
    for (const dependency of file.dependency) add(dependency);
    ordered.add(file);
  };
  for (const { name } of files) add(name);
  return [...ordered];
}
