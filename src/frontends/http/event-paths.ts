/** A server-sent event endpoint of the JSON API. */
export interface EventPath {
  readonly path: string;
  /** Description for the list of routes in a 404 response. */
  readonly text: string;
  /** The method of JsonFrontEnd that opens it, and its name in the OpenAPI document. */
  readonly opens: 'watch' | 'watchServices' | 'watchConfig';
  /** The OpenAPI tag. */
  readonly tag: string;
  /** Its parameters are the fields of this message. */
  readonly request?: string;
  /** The message in the data of each event. */
  readonly event?: string;
  /** The stream resumes after the event in the Last-Event-ID header. */
  readonly resumes?: boolean;
}

/** Kept separate from JsonFrontEnd, which is loaded lazily. */
export const eventPaths: readonly EventPath[] = [
  {
    path: '/api/v1/registry/watch',
    text: 'instance changes as server-sent events; filter with ?service=web',
    opens: 'watch',
    tag: 'Registry',
    request: 'WatchCreate',
    event: 'WatchResponse',
  },
  {
    path: '/api/v1/traffic/watch-services',
    text: 'how many instances of each service can be called, as server-sent events',
    opens: 'watchServices',
    tag: 'Traffic',
  },
  {
    path: '/api/v1/config/watch',
    text: 'configuration changes as server-sent events; filter with ?prefix=web/',
    opens: 'watchConfig',
    tag: 'Config',
    request: 'WatchConfigRequest',
    event: 'WatchConfigResponse',
    resumes: true,
  },
];
