import type { Clock, Timer } from '../base/clock.ts';
import type { ClientDefaults } from './client-defaults.ts';
import { ClientError } from './client-error.ts';
import { clientLimits } from './limits.ts';

/**
 * Limits the wait for a first response. Without `startTimeoutMs` it only warns, since programs may rely on the wait.
 * @internal
 */
export function startTimer(
  clock: Clock,
  defaults: Pick<ClientDefaults, 'startTimeoutMs' | 'warn'> | undefined,
  wait: { readonly subject: string; cause(): ClientError | undefined; fail(error: ClientError): void },
): Timer {
  const timeoutMs = defaults?.startTimeoutMs ?? clientLimits.startTimeoutMs;
  const expire = (): void => {
    const cause = wait.cause();
    const message = `the registry did not return ${wait.subject} within ${timeoutMs} ms${cause ? `: ${cause.message}` : ''}`;
    if (defaults?.startTimeoutMs === undefined) defaults?.warn(`${message}; still waiting`);
    else wait.fail(new ClientError('DEADLINE_EXCEEDED', 'TIMEOUT', message, { cause }));
  };
  return clock.setTimer(timeoutMs, expire, { unref: true });
}
