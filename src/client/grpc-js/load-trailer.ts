import type { Metadata } from '@grpc/grpc-js';
import type { LoadReport } from '../../domain/balance/load-report.ts';
import { WireError, WireReader } from '../../base/encoding/wire-reader.ts';

/** The ORCA load report trailer of gRPC and Envoy: an encoded `xds.data.orca.v3.OrcaLoadReport`. */
export const trailerKey = 'endpoint-load-metrics-bin';

/** Field numbers of OrcaLoadReport. All are doubles. */
const fields = { cpuUtilization: 1, requestsPerSecond: 6, errorsPerSecond: 7, applicationUtilization: 9 } as const;
const names = Object.keys(fields) as readonly (keyof typeof fields)[];
const doubleBytes = 8;
const doubleType = 1;

/** How busy a server is. Callers only count reports with `requestsPerSecond` and a utilisation. */
export interface ServerLoad {
  /** 0: idle, 1: fully used. For Node, `performance.eventLoopUtilization()` says more than the CPU. */
  readonly applicationUtilization?: number | undefined;
  /** CPU utilisation, 0 to 1. Used only without `applicationUtilization`. */
  readonly cpuUtilization?: number | undefined;
  readonly requestsPerSecond?: number | undefined;
  readonly errorsPerSecond?: number | undefined;
}

/**
 * Adds this server's load to a response trailer, and returns the trailer:
 * `callback(null, response, reportLoad(new grpc.Metadata(), load))`. Omits negative and non-finite values, so that a
 * bad measurement cannot fail a call.
 */
export function reportLoad<Trailer extends Pick<Metadata, 'set'>>(trailer: Trailer, load: ServerLoad): Trailer {
  const bytes = Buffer.alloc(names.length * (1 + doubleBytes));
  let end = 0;
  for (const name of names) {
    const value = load[name] ?? 0;
    if (!(value > 0 && value < Number.POSITIVE_INFINITY)) continue;
    end = bytes.writeUInt8(fields[name] * 8 + doubleType, end);
    end = bytes.writeDoubleLE(value, end);
  }
  trailer.set(trailerKey, bytes.subarray(0, end));
  return trailer;
}

/** The report in a trailer; undefined if there is none. grpc-js would parse its proto files again for each. */
export function readLoad(trailer: Metadata | undefined): LoadReport | undefined {
  const [bytes] = trailer?.get(trailerKey) ?? [];
  return Buffer.isBuffer(bytes) ? parseLoad(bytes) : undefined;
}

/** Returns undefined if the report is malformed. */
export function parseLoad(bytes: Buffer): LoadReport | undefined {
  const values = new Map<number, number>();
  try {
    const reader = new WireReader(bytes);
    while (reader.next()) {
      const { field, offset, wireType } = reader;
      reader.skip();
      if (wireType === doubleType) values.set(field, bytes.readDoubleLE(offset));
    }
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
  const valueOf = (name: keyof typeof fields): number => values.get(fields[name]) ?? 0;
  return {
    utilization: valueOf('applicationUtilization') || valueOf('cpuUtilization'),
    requestsPerSecond: valueOf('requestsPerSecond'),
    errorsPerSecond: valueOf('errorsPerSecond'),
  };
}
