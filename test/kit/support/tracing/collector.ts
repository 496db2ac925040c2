import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import protobuf from 'protobufjs';
import { listen } from '../../fixtures/servers.ts';

/** The fields of OTLP that tests look at. */
const requestType = protobuf
  .parse(
    `syntax = "proto3";
    message Request { repeated Group groups = 1; }
    message Group { Resource resource = 1; repeated Scope scopes = 2; }
    message Resource { repeated Pair attributes = 1; }
    message Scope { repeated Span spans = 2; }
    message Span { bytes trace = 1; bytes id = 2; bytes parent = 4; string name = 5; repeated Pair attributes = 9; }
    message Pair { string key = 1; Value value = 2; }
    message Value { oneof kind { string text = 1; int32 number = 3; List list = 5; } }
    message List { repeated Value values = 1; }`,
  )
  .root.lookupType('Request');

interface Value {
  readonly kind: 'text' | 'number' | 'list';
  readonly text: string;
  readonly number: number;
  readonly list: { readonly values: readonly Value[] };
}
type Attributed = { readonly attributes: readonly { readonly key: string; readonly value: Value }[] };
type RawSpan = Attributed & Readonly<Record<'trace' | 'id' | 'parent', Buffer>> & { readonly name: string };
interface Request {
  readonly groups: readonly { resource: Attributed; scopes: readonly { spans: readonly RawSpan[] }[] }[];
}

export interface SeenSpan {
  readonly service: unknown;
  readonly name: string;
  readonly trace: string;
  readonly id: string;
  readonly parent: string;
  readonly attributes: Readonly<Record<string, unknown>>;
}

function attributesOf({ attributes }: Attributed): Record<string, unknown> {
  const plain = (value: Value): unknown => (value.kind === 'list' ? value.list.values.map(plain) : value[value.kind]);
  return Object.fromEntries(attributes.map(({ key, value }) => [key, plain(value)]));
}

/** Receives OTLP over HTTP. */
export class Collector {
  readonly spans: SeenSpan[] = [];
  /** The response status; 0: never responds. */
  status = 200;
  requests = 0;
  url = '';
  readonly #server = createServer((request, response) => {
    this.requests += 1;
    void buffer(request).then((body) => {
      if (this.status === 200 && request.url === '/v1/traces') this.#take(body);
      if (this.status !== 0) response.writeHead(this.status).end();
    });
  });

  static async start(): Promise<Collector> {
    const collector = new Collector();
    collector.url = `http://127.0.0.1:${await listen(collector.#server)}`;
    return collector;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  /** Renders a trace as a tree, one line per span. Siblings are sorted by their text. */
  tree(trace: string, parent = '', indent = ''): string[] {
    const children = this.spans.filter((span) => span.trace === trace && span.parent === parent);
    const branches = children.map(({ id, name, service }) => [
      `${indent}${String(service)}: ${name}`,
      ...this.tree(trace, id, `${indent}  `),
    ]);
    return branches.toSorted((a, b) => (a.join() < b.join() ? -1 : 1)).flat();
  }

  #take(body: Buffer): void {
    const hex = (bytes: Buffer): string => Buffer.from(bytes).toString('hex');
    for (const { resource, scopes } of (requestType.decode(body) as unknown as Request).groups) {
      const service = attributesOf(resource)['service.name'];
      for (const span of scopes.flatMap(({ spans }) => spans)) {
        const ids = { trace: hex(span.trace), id: hex(span.id), parent: hex(span.parent) };
        this.spans.push({ service, name: span.name, ...ids, attributes: attributesOf(span) });
      }
    }
  }
}
