import { checkArguments } from '../arguments.ts';
import { ClientError } from '../client-error.ts';
import {
  checkClusterId,
  checkFilter,
  checkNamespace,
  checkService,
  checkTimeout,
  checkWithin,
} from '../input-checks.ts';
import type { WatchOptions } from '../types.ts';

/** Call it before sending: an invalid request would end the stream with all its watches. */
export function checkWatchOptions(options: WatchOptions): void {
  checkArguments.watch('', options);
  checkNamespace('namespace', options.namespace ?? '');
  checkService('service', options.service ?? '');
  checkService('servicePrefix', options.servicePrefix ?? '');
  if ((options.service ?? '') !== '' && (options.servicePrefix ?? '') !== '') {
    throw ClientError.invalidField('servicePrefix', 'must not be given together with a service');
  }
  if (options.filter !== undefined) checkFilter(options.filter);
  checkWithin('since', options.since ?? 0, 0, Number.MAX_SAFE_INTEGER);
  checkClusterId('clusterId', options.clusterId ?? '');
  const { progressIntervalMs, firstBatchTimeoutMs } = options;
  if (firstBatchTimeoutMs !== undefined) checkTimeout('firstBatchTimeoutMs', firstBatchTimeoutMs);
  if (progressIntervalMs !== undefined) checkWithin('progressIntervalMs', progressIntervalMs, 100, 86_400_000);
}
