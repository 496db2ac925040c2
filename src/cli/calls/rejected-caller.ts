import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { callerText, type NamedService } from '../../domain/security/spiffe-id.ts';
import { unlessRejected } from '../unless-rejected.ts';

const recentMs = 60_000;
const shownMax = 10;

/** The header in which a relay says why it has rejected a caller. */
export const rejectionHeader = 'rollcall-rejected';

/** Who the service's relays have just rejected. Empty if the members are too old or too busy to say. */
export async function rejectedCallerLines(client: RollcallClient, name: NamedService): Promise<string[]> {
  const read = await unlessRejected(client.access.identities.callers(name));
  const rule = read?.rules[0]?.rule;
  if (read === undefined || rule?.mode !== 'enforce') return [];
  const sinceMs = new SystemClock().wallMs() - recentMs;
  const lines = read.seen
    .filter((each) => each.rejected && each.timeMs > sinceMs && !rule.callers.includes(each.name))
    .slice(0, shownMax)
    .map(({ name: who, proof }) => {
      const [caller, why] = proof === 'identity' ? [callerText(who, rule), 'not on the list'] : [undefined, proof];
      return `  ${caller ?? who} (${why.replace('_', ' ')}): ${rejectionAdvice(proof, name, caller)}`;
    });
  return lines.length === 0 ? [] : ['', 'rejected by its relays in the last minute:', ...lines];
}

/**
 * The next step after a rejection.
 *
 * @param caller The SPIFFE ID that was presented; undefined: none.
 */
export function rejectionAdvice(
  cause: string,
  { namespace, service }: NamedService,
  caller: string | undefined,
): string {
  if (cause === 'expired') return 'renew the certificate in ROLLCALL_IDENTITY with `rollcall identity`';
  if (cause === 'untrusted')
    return 'use a certificate with one URI and the usage clientAuth, from a root in the roots file of the service';
  if (caller === undefined) return 'call with an identity, from `rollcall run --identity` or `rollcall identity`';
  const place = namespace === 'default' ? '' : ` --namespace ${namespace}`;
  return `if it may call, run \`rollcall callers ${service}${place} --allow ${caller}\``;
}
