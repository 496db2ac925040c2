import type { MethodDefinition, ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';

type BytesMethod = MethodDefinition<Uint8Array, Uint8Array>;

function method(name: string, requestStream: boolean, responseStream: boolean): BytesMethod {
  return {
    path: `/rollcall.raft.v1.Peer/${name}`,
    requestStream,
    responseStream,
    requestSerialize: asBuffer,
    requestDeserialize: asIs,
    responseSerialize: asBuffer,
    responseDeserialize: asIs,
  };
}

/** Does not copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function asIs(bytes: Uint8Array): Uint8Array {
  return bytes;
}

/** The service of proto/rollcall/raft/v1/peer.proto, with bytes as messages. The transport encodes and decodes them. */
export const peerService = {
  messages: method('Messages', true, true),
  installSnapshot: method('InstallSnapshot', true, false),
  form: method('Form', false, false),
} as const satisfies ServiceDefinition<UntypedServiceImplementation>;

/** Header that accepts a stream of batches. Contains the encoded PeerIdentity of the answering member. */
export const identityHeader = 'rollcall-identity-bin';

/** Trailer of a rejection that names its sender. Contains an encoded PeerIdentity. */
export const rejecterHeader = 'rollcall-refuser-bin';
