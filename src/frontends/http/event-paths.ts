/** A stream of events of the JSON interface. */
export interface EventPath {
  readonly path: string;
  /** What is there, for the list that an unknown path gets. */
  readonly text: string;
  /** The method of JsonFront that opens it, and its name in the OpenAPI document. */
  readonly opens: 'watch' | 'watchServices' | 'watchConfig';
  /** The part of the interface that it belongs to. */
  readonly tag: string;
  /** Its parameters are the fields of this message. */
  readonly request?: string;
  /** The message in the data of each event. */
  readonly event?: string;
  /** It continues after the event that the header Last-Event-ID names. */
  readonly resumes?: boolean;
}

/** Apart from JsonFront, which is loaded with the first request. */
export const eventPaths: readonly EventPath[] = [
  {
    path: '/api/v1/registry/watch',
    text: 'changes of instances as server-sent events; ?service=web selects',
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
    text: 'changes of configuration as server-sent events; ?prefix=web/ selects',
    opens: 'watchConfig',
    tag: 'Config',
    request: 'WatchConfigRequest',
    event: 'WatchConfigResponse',
    resumes: true,
  },
];
