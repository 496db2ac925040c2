// What the processes of bench-grpc-calls say to each other.

/** In the registry. */
export const serviceName = 'greeter';

const same = (bytes: Buffer): Buffer => bytes;

/** Of gRPC. */
export const service = {
  hello: {
    path: '/bench.Greeter/Hello',
    requestStream: false,
    responseStream: false,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  },
} as const;

/** To the servers of a process: each is replaced by a new one, one after the other, within so much time. */
export interface Replacement {
  readonly withinMs: number;
}

export interface Failure {
  /** Unix ms. */
  readonly startedMs: number;
  readonly message: string;
}

/** Of the calls that have ended since the last report. */
export interface CallReport {
  readonly calls: number;
  readonly slowestMs: number;
  /** Ids of the servers that have answered. */
  readonly servers: readonly string[];
  readonly failures: readonly Failure[];
}
