import { type FileRegistry, fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { loadSync } from '@grpc/proto-loader';
import { dirname } from 'node:path';
import { typesIn } from '../../daemon/http/descriptors.ts';

/**
 * Reads the messages and methods of a service from its proto files. Imports are looked for beside each file, and in the
 * folders above it.
 *
 * @param files Absolute paths.
 * @throws Error that names the file
 */
export function typesOfFiles(files: readonly string[]): FileRegistry {
  const folders = new Set(files.flatMap((file) => foldersAbove(file)));
  const definitions = loadSync([...files], { includeDirs: [...folders], keepCase: true });
  // Every definition carries the descriptors of all files.
  const encoded = Object.values(definitions).flatMap((each) =>
    'fileDescriptorProtos' in each && Array.isArray(each.fileDescriptorProtos) ? [each.fileDescriptorProtos] : [],
  );
  return typesIn((encoded[0] ?? []).map((file: Buffer) => fromBinary(FileDescriptorProtoSchema, file)));
}

function foldersAbove(path: string): readonly string[] {
  const folder = dirname(path);
  return folder === path ? [] : [folder, ...foldersAbove(folder)];
}
