import type { MemberHealthOptions } from '../../registry/health/member-health.ts';
import { SessionInvalidator } from './kv/session-checks.ts';
import { MemberChecks } from './registrations/member-checks.ts';
import type { RegistrationWriterOptions } from './registrations/registration-writer.ts';
import { StatusUpdater } from './registrations/status-updater.ts';

/** The health checking of Consul registrations. Every member needs it, even one that does not serve Consul's API. */
export function consulHealth(
  options: RegistrationWriterOptions,
): Pick<MemberHealthOptions, 'separate' | 'sessionTask' | 'tasks'> {
  return {
    separate: new MemberChecks(options.replica),
    tasks: [new StatusUpdater(options)],
    sessionTask: (context) => new SessionInvalidator(context),
  };
}
