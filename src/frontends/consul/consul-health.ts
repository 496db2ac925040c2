import type { Replica } from '../../core/replica/types.ts';
import type { MemberHealthOptions } from '../../registry/health/member-health.ts';
import { SessionInvalidator } from './kv/session-checks.ts';
import { MemberChecks } from './registrations/member-checks.ts';
import { existingIndexIn } from './registrations/registered.ts';
import type { RegistrationWriterOptions } from './registrations/registration-writer.ts';
import { StatusUpdater } from './registrations/status-updater.ts';

const limitationLengthMax = 500;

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

/**
 * Describes checks that members do not fully honour, one for each service.
 *
 * @param isVisible Takes `namespace/service`.
 */
export function checkLimitations(
  replica: Replica,
  isVisible: (target: string) => boolean,
  countMax: number = 10,
): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  for (const [service, [first]] of existingIndexIn(replica)?.limited ?? []) {
    if (texts.size === countMax) break;
    if (first?.limitation === undefined || !isVisible(service)) continue;
    // The text contains the client's input.
    const limitation = first.limitation.slice(0, limitationLengthMax).replace(/[^ -~]+/g, '. ');
    texts.set(service, `a check of ${first.name.id} of ${service}: ${limitation}`);
  }
  return texts;
}
