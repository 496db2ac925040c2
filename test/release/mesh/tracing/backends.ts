/** A span, with its name in lower case as in Zipkin. */
export interface StoredSpan {
  readonly id: string;
  readonly parent: string | undefined;
  readonly program: string;
  readonly name: string;
  readonly tags: Readonly<Record<string, unknown>>;
}

export interface Backend {
  /** The start of the guide's block of commands. */
  readonly commands: string;
  /** What each command prints when it is ready. */
  readonly ready: readonly string[];
  readonly traceUrl: string;
  parse(text: string): StoredSpan[];
}

interface JaegerTrace {
  processes: Record<string, { serviceName: string }>;
  spans: {
    spanID: string;
    processID: string;
    operationName: string;
    references: { spanID: string }[];
    tags: { key: string; value: unknown }[];
  }[];
}

interface ZipkinSpan {
  id: string;
  parentId?: string;
  name: string;
  localEndpoint: { serviceName: string };
  tags?: Record<string, string>;
}

export const jaeger: Backend = {
  commands: 'jaeger-all-in-one',
  ready: ['"status":"ready"'],
  traceUrl: 'http://127.0.0.1:16686/api/traces',
  parse: (text) =>
    (JSON.parse(text) as { data: JaegerTrace[] }).data.flatMap(({ processes, spans }) =>
      spans.map((span) => ({
        id: span.spanID,
        parent: span.references[0]?.spanID,
        program: processes[span.processID]?.serviceName ?? '',
        name: span.operationName.toLowerCase(),
        tags: Object.fromEntries(span.tags.map(({ key, value }) => [key, value])),
      })),
    ),
};

export const zipkin: Backend = {
  commands: 'java -jar zipkin.jar',
  ready: ['Serving HTTP', 'Everything is ready'],
  traceUrl: 'http://127.0.0.1:9411/api/v2/trace',
  parse: (text) =>
    (JSON.parse(text) as ZipkinSpan[]).map(({ id, localEndpoint, name, parentId, tags = {} }) => ({
      id,
      parent: parentId,
      program: localEndpoint.serviceName,
      name,
      tags,
    })),
};
