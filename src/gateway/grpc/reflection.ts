import { type FileRegistry, fromBinary } from '@bufbuild/protobuf';
import { type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { WireReader } from '../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { typesIn } from '../../daemon/http/descriptors.ts';
import { Problem } from '../problem.ts';

/** Limits on the proto files of one service. */
const reflectionLimits = { filesMax: 1_000, bytesMax: 16 * 1024 * 1024 } as const;

/** Calls a method of the service with these messages, and resolves with the responses. Rejects with Problem. */
export type ReflectionCall = (path: string, messages: readonly Uint8Array[]) => Promise<readonly Uint8Array[]>;

/** Python servers support only v1alpha. */
const versions = ['v1', 'v1alpha'] as const;

/** Field numbers of grpc.reflection.v1.ServerReflectionRequest. */
const request = { fileByFilename: 3, fileContainingSymbol: 4 } as const;
/** Field numbers of ServerReflectionResponse. */
const response = { files: 4, error: 7 } as const;

/** Fetches a type or service and its dependencies by server reflection. Rejects with Problem. */
export async function reflect(symbol: string, request: ReflectionCall): Promise<FileRegistry> {
  for (const version of versions) {
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`;
    try {
      return typesIn(await filesOf(symbol, (messages) => request(path, messages)));
    } catch (error) {
      if (error instanceof Problem && error.status === 501) continue;
      if (error instanceof Problem) throw error;
      throw new Problem(502, `the reflection response for ${symbol} cannot be used: ${(error as Error).message}`);
    }
  }
  throw new Problem(
    501,
    'the service has no server reflection; switch that on in its program, or name its proto files in `protoFiles`',
  );
}

async function filesOf(
  symbol: string,
  sendRequest: (messages: readonly Uint8Array[]) => Promise<readonly Uint8Array[]>,
): Promise<readonly FileDescriptorProto[]> {
  const files = new Map<string, FileDescriptorProto>();
  const requested = new Set<string>();
  let bytes = 0;
  let next = [new WireWriter().string(request.fileContainingSymbol, symbol).finish()];
  while (next.length > 0) {
    for (const response of await sendRequest(next)) {
      const { error, found } = parse(response);
      // Tolerate an import that the server does not know: it may be unused.
      if (files.size === 0 && error !== '') throw new Problem(404, `the server does not know ${symbol}: ${error}`);
      for (const encoded of found) {
        bytes += encoded.length;
        const file = fromBinary(FileDescriptorProtoSchema, encoded);
        files.set(file.name, file);
      }
    }
    if (files.size > reflectionLimits.filesMax || bytes > reflectionLimits.bytesMax) {
      throw new Problem(502, `${symbol} has too many proto files; call it over gRPC`);
    }
    const wanted = [...files.values()].flatMap((file) => file.dependency);
    const missing = new Set(wanted.filter((name) => !files.has(name) && !requested.has(name)));
    for (const name of missing) requested.add(name);
    next = [...missing].map((name) => new WireWriter().string(request.fileByFilename, name).finish());
  }
  return [...files.values()];
}

function parse(reply: Uint8Array): { readonly found: readonly Uint8Array[]; readonly error: string } {
  const found: Uint8Array[] = [];
  let error = '';
  const reader = new WireReader(reply);
  while (reader.next()) {
    if (reader.field !== response.files && reader.field !== response.error) {
      reader.skip();
      continue;
    }
    const isError = reader.field === response.error;
    const inner = reader.message();
    while (inner.next()) {
      if (isError && inner.field === 2) error = inner.string();
      else if (!isError && inner.field === 1) found.push(inner.bytes());
      else inner.skip();
    }
  }
  return { found, error };
}
