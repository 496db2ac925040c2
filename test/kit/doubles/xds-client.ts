import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Client, type ClientDuplexStream, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { root } from '../project/project.ts';

const packages = {
  Listener: 'envoy.config.listener.v3',
  RouteConfiguration: 'envoy.config.route.v3',
  Cluster: 'envoy.config.cluster.v3',
  ClusterLoadAssignment: 'envoy.config.endpoint.v3',
} as const;
export type TypeName = keyof typeof packages;

/** A locality in a ClusterLoadAssignment, with only the fields that tests read. */
export interface XdsLocality {
  readonly locality: { readonly zone?: string; readonly subZone?: string };
  readonly loadBalancingWeight: { readonly value: number };
  readonly priority?: number;
  readonly lbEndpoints: readonly {
    healthStatus: number;
    endpoint: { address: { socketAddress: { address: string; portValue: number } } };
  }[];
}

export interface XdsResource {
  readonly name?: string;
  readonly clusterName?: string;
  readonly endpoints?: readonly XdsLocality[];
  readonly edsClusterConfig?: { readonly serviceName: string };
  readonly transportSocket?: object;
}

export interface DecodedXdsResponse {
  readonly type: string;
  readonly version: string;
  readonly nonce: string;
  readonly names: readonly string[];
  readonly removed: readonly string[];
  readonly resources: () => XdsResource[];
}

interface Packed {
  readonly value: Uint8Array;
  readonly resource?: Packed;
}

interface Response {
  readonly typeUrl: string;
  readonly nonce: string;
  readonly versionInfo?: string;
  readonly systemVersionInfo?: string;
  readonly resources: readonly Packed[];
  readonly removedResources?: readonly string[];
}

let loaded: protobuf.Root | undefined;

/** Looks up a type in Envoy's proto files, as an independent check of the members' hand-written encoders. */
export function envoyType(name: string): protobuf.Type {
  if (loaded === undefined) {
    const deps = ['envoy-api', 'xds', 'googleapis', 'protoc-gen-validate'].map(
      (each) => `@grpc/grpc-js-xds/deps/${each}`,
    );
    const folders = [...deps, 'protobufjs'].map((folder) => join(root, 'node_modules', folder));
    loaded = new protobuf.Root();
    loaded.resolvePath = (_from, file) => folders.map((folder) => join(folder, file)).find(existsSync) ?? file;
    const files = ['listener/v3/listener', 'route/v3/route', 'cluster/v3/cluster', 'endpoint/v3/endpoint'];
    loaded.loadSync([
      'envoy/service/discovery/v3/discovery.proto',
      ...files.map((file) => `envoy/config/${file}.proto`),
    ]);
  }
  return loaded.lookupType(name);
}

export function requestBytes(type: TypeName, fields: object, isDelta = false): Buffer {
  const message = envoyType(`envoy.service.discovery.v3.${isDelta ? 'Delta' : ''}DiscoveryRequest`);
  const typeUrl = `type.googleapis.com/${packages[type]}.${type}`;
  return Buffer.from(message.encode(message.fromObject({ typeUrl, ...fields })).finish());
}

export function decodeXdsResponse(bytes: Uint8Array, isDelta = false): DecodedXdsResponse {
  const message = envoyType(`envoy.service.discovery.v3.${isDelta ? 'Delta' : ''}DiscoveryResponse`);
  const response = message.decode(bytes) as unknown as Response;
  const type = envoyType(response.typeUrl.replace(/.*\//, ''));
  const values = response.resources.map((each) => (each.resource ?? each).value);
  return {
    type: type.name,
    version: response.versionInfo ?? response.systemVersionInfo ?? '',
    nonce: response.nonce,
    // The name is the first field of each type.
    names: values.map((value) => protobuf.Reader.create(value.subarray(1)).string()),
    removed: response.removedResources ?? [],
    resources: () => values.map((value) => type.toObject(type.decode(value))),
  };
}

/** An ADS stream on its own connection. It sends nothing automatically, not even ACKs. */
export class XdsClient {
  /** Resolves with the error that has ended the stream. */
  readonly ended: Promise<ServiceError>;
  readonly #isDelta: boolean;
  readonly #client: Client;
  readonly #stream: ClientDuplexStream<Buffer, Buffer>;
  readonly #responses: DecodedXdsResponse[] = [];
  #wake: () => void = () => undefined;

  constructor(address: string, { isDelta = false, token = '' } = {}) {
    this.#isDelta = isDelta;
    this.#client = new Client(address, credentials.createInsecure(), { 'grpc.use_local_subchannel_pool': 1 });
    const metadata = new Metadata();
    if (token !== '') metadata.set('authorization', `Bearer ${token}`);
    const method = `${isDelta ? 'Delta' : 'Stream'}AggregatedResources`;
    const path = `/envoy.service.discovery.v3.AggregatedDiscoveryService/${method}`;
    const same = (bytes: Buffer): Buffer => bytes;
    this.#stream = this.#client.makeBidiStreamRequest(path, same, same, metadata);
    this.#stream.on('data', (bytes: Buffer) => {
      this.#responses.push(decodeXdsResponse(bytes, isDelta));
      this.#wake();
    });
    this.ended = new Promise((resolve) => this.#stream.on('error', resolve));
  }

  send(type: TypeName, fields: object = {}): void {
    this.sendBytes(requestBytes(type, fields, this.#isDelta));
  }

  sendBytes(bytes: Buffer): void {
    this.#stream.write(bytes);
  }

  async next(): Promise<DecodedXdsResponse> {
    for (;;) {
      const answer = this.#responses.shift();
      if (answer !== undefined) return answer;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  close(): void {
    this.#stream.cancel();
    this.#client.close();
  }
}
