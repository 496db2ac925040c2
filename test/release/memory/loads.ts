// Raw calls, since the library would retry the rejections that these loads are meant to reach.
import { randomBytes } from 'node:crypto';
import { type ServiceError, status } from '@grpc/grpc-js';
import { rollcall } from '../../../src/gen/rollcall.js';

const { BatchRegisterRequest, GrantLeaseRequest, GrantLeaseResponse, RevokeLeaseRequest, TxnConfigRequest } =
  rollcall.v1;

/** A way to fill a cluster. */
export interface Load {
  /** Adds a little more. */
  add(): Promise<unknown>;
  removeAll(): Promise<void>;
}

/** Calls a method such as `Config/Txn` at one of the members. */
export type Call = (method: string, request: { finish(): Uint8Array }) => Promise<Buffer>;
type LoadOf = (call: Call, consul: string) => Load;

let next = 0;
const endpoints = () => [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 + (next++ % 65_535) }];
/** LevelDB cannot compress this. */
const randomText = (length: number): string => randomBytes(length).toString('base64').slice(0, length);

function instances(perBatch: number, instanceOf: () => rollcall.v1.InstanceSpec.$Properties): LoadOf {
  return (call) => {
    const leaseIds: number[] = [];
    const grant = async (): Promise<void> => {
      const granted = await call('Registry/GrantLease', GrantLeaseRequest.encode({ ttlMs: 3_600_000 }));
      leaseIds.push(Number(GrantLeaseResponse.decode(granted).leaseId));
    };
    const revoke = (leaseId: number) =>
      untilKnown(() =>
        call('Registry/RevokeLease', RevokeLeaseRequest.encode({ leaseId })).catch((error: ServiceError) => {
          if (error.code !== status.NOT_FOUND) throw error;
        }),
      );
    let batches = 0;
    return {
      add: async () => {
        if (batches++ % 10 === 0 || leaseIds.length === 0) await grant();
        const items = Array.from({ length: perBatch }, () => ({ instance: instanceOf() }));
        await call('Registry/BatchRegister', BatchRegisterRequest.encode({ items, leaseId: leaseIds.at(-1) ?? 0 }));
      },
      removeAll: async () => {
        await Promise.all(leaseIds.splice(0).map(revoke));
      },
    };
  };
}

function keys(perBatch: number, nameOf: () => string, valueBytes: number): LoadOf {
  return (call, consul) => ({
    add: () => {
      const then = Array.from({ length: perBatch }, () => ({
        key: `fill/${nameOf()}`,
        value: randomBytes(valueBytes),
      }));
      return call('Config/Txn', TxnConfigRequest.encode({ then }));
    },
    removeAll: () =>
      untilKnown(async () => {
        const response = await fetch(`${consul}/v1/kv/fill/?recurse`, { method: 'DELETE' });
        const text = await response.text();
        if (!response.ok) throw new Error(`${response.status}: ${text}`);
      }),
  });
}

/** Repeats a write that timed out on a busy machine. A rejection for lack of memory fails. */
export async function untilKnown(write: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await write();
      return;
    } catch (error) {
      if (String(error).includes('memory') || attempt === 50) throw error;
    }
  }
}

export const loads: Readonly<Record<string, LoadOf>> = {
  'large keys': keys(2, () => `${next++}`, 400_000),
  'many services': instances(500, () => ({ service: `service-${next}`, id: 'one', endpoints: endpoints() })),
  'large instances': instances(100, () => ({
    service: `s${next % 1_000}`,
    id: `i${next}`,
    endpoints: endpoints(),
    metadata: { data: randomText(8_000) },
  })),
  'long names': keys(128, () => `${next++}/${'名'.repeat(650)}`, 1),
  'many keys': keys(128, () => `${next++}`, 300),
};
