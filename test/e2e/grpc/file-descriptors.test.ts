// Tools such as grpcurl link the descriptors from reflection, and reject any that protoc would not produce.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import descriptor from 'protobufjs/ext/descriptor.js';
import { describe, expect, it } from 'vitest';
import { fileDescriptors } from '../../../src/frontends/grpc/file-descriptors.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';

type File = descriptor.IFileDescriptorProto;
type Message = descriptor.IDescriptorProto;

const files = fileDescriptors().map((bytes) => descriptor.FileDescriptorProto.decode(bytes) as unknown as File);

/** Full names of all messages and enums, each with the file that has it. */
function definedIn(): Map<string, string> {
  const defined = new Map<string, string>();
  for (const { name = '', package: packageName = '', messageType = [], enumType = [] } of files) {
    const add = (scope: string, message: Message): void => {
      defined.set(`${scope}.${message.name}`, name);
      for (const nested of message.nestedType ?? []) add(`${scope}.${message.name}`, nested);
    };
    for (const message of messageType) add(`.${packageName}`, message);
    for (const { name: enumName } of enumType) defined.set(`.${packageName}.${enumName}`, name);
  }
  return defined;
}

/** Compiles a public file in `proto/` with protoc. */
function compiled(name: string): File {
  const out = new Scratch().file('set');
  const run = spawnSync('protoc', ['-I', join(root, 'proto'), `--descriptor_set_out=${out}`, name]);
  expect([run.status, String(run.stderr)]).toEqual([0, '']);
  const { file } = descriptor.FileDescriptorSet.decode(readFileSync(out)) as unknown as { readonly file: File[] };
  return file[0] ?? {};
}

/** The parts of a message that matter for linking: its fields and nested types. */
function shapeOf({ name, field = [], nestedType = [], options }: Message): unknown {
  const fields = field.map((one) => [one.name, one.number, one.label, one.type, one.typeName ?? '']);
  return { name, isEntry: options?.mapEntry ?? false, fields, nested: nestedType.map(shapeOf) };
}

describe('reflection file descriptors', () => {
  it('include the public proto files', () => {
    expect(files.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['rollcall/v1/cluster.proto', 'rollcall/v1/instance.proto', 'rollcall/v1/registry.proto']),
    );
  });

  it('include the error detail messages, so that tools can show them', () => {
    expect([...definedIn()]).toEqual(
      expect.arrayContaining([
        ['.google.rpc.ErrorInfo', 'google/rpc/error_details.proto'],
        ['.google.rpc.BadRequest', 'google/rpc/error_details.proto'],
        ['.google.protobuf.Duration', 'google/protobuf/duration.proto'],
      ]),
    );
  });

  it('use fully qualified type names from the same or an imported file', () => {
    const defined = definedIn();
    const lost: string[] = [];
    let seen = 0;
    for (const { name: file = '', dependency, messageType = [], service = [] } of files) {
      const known = [file, ...((dependency ?? []) as string[])];
      const fields = messageType.flatMap((message) => message.field ?? []);
      const methods = service.flatMap(({ method = [] }) => method.flatMap((one) => [one.inputType, one.outputType]));
      for (const type of [...fields.map(({ typeName }) => typeName), ...methods]) {
        if (type === undefined || type === '') continue;
        seen += 1;
        if (!known.includes(defined.get(type) ?? '')) lost.push(`${file}: ${type}`);
      }
    }
    expect(lost).toEqual([]);
    expect(seen).toBeGreaterThan(80);
  });

  it('name the entries of a map after its field, as protobuf requires', () => {
    const spec = files.flatMap(({ messageType = [] }) => messageType).find(({ name }) => name === 'InstanceSpec');
    expect(spec?.nestedType?.map(({ name, options }) => [name, options?.mapEntry])).toEqual([['MetadataEntry', true]]);
    expect(spec?.field?.find(({ name }) => name === 'metadata')).toMatchObject({
      label: 3,
      type: 11,
      typeName: '.rollcall.v1.InstanceSpec.MetadataEntry',
    });
  });

  it('match the messages, enums and methods from protoc', (context) => {
    if (spawnSync('protoc', ['--version']).status !== 0) context.skip('needs protoc');
    const shapesOf = ({ messageType = [], enumType = [], service = [] }: File): unknown => ({
      messages: messageType.map(shapeOf),
      enums: enumType.map(({ name, value = [] }) => [name, value.map((one) => [one.name, one.number])]),
      services: service.map(({ name, method = [] }) => [
        name,
        method.map((one) => [one.name, one.inputType, one.outputType, one.clientStreaming, one.serverStreaming]),
      ]),
    });
    for (const name of ['instance', 'registry', 'cluster', 'access'].map((file) => `rollcall/v1/${file}.proto`)) {
      const file = files.find((one) => one.name === name) ?? {};
      expect(shapesOf(file)).toEqual(shapesOf(compiled(name)));
    }
  });
});
