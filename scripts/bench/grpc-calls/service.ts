// Messages between the processes of the grpc-calls benchmark.

/** The service's name in the registry. */
export const serviceName = 'greeter';

const same = (bytes: Buffer): Buffer => bytes;

/** The gRPC service definition. */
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

/** Tells a process to replace its servers one by one within the given time. */
export interface Replacement {
  readonly withinMs: number;
}

export interface Failure {
  /** Unix ms. */
  readonly startedMs: number;
  readonly message: string;
}

/** Summarizes the calls completed since the last report. */
export interface CallReport {
  readonly calls: number;
  readonly slowestMs: number;
  /** Ids of the servers that have answered. */
  readonly servers: readonly string[];
  readonly failures: readonly Failure[];
}
