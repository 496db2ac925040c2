import { checkArguments } from '../arguments.ts';
import type { SendOrder } from '../calls/answers.ts';
import { checkClusterId, withWholeNumbers } from '../input-checks.ts';
import type { LeaseRenewed, RenewLeaseOptions } from '../types.ts';

export async function renewLease(send: SendOrder, options: RenewLeaseOptions): Promise<LeaseRenewed> {
  checkArguments.renewLease('', options);
  const { clusterId = '', leaseId, signal } = options;
  checkClusterId('clusterId', clusterId);
  // Idempotent, so it can be retried like a read.
  const { ttlMs } = await send('renewLease', withWholeNumbers({ leaseId, clusterId }), { write: false, signal });
  return { ttlMs };
}
