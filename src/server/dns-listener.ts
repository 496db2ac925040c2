import type { Clock } from '../base/clock.ts';
import { SystemRandom } from '../base/system-random.ts';
import { DnsResponder } from '../frontends/dns/responder.ts';
import { DnsServer, type DnsServerOptions } from '../frontends/dns/dns-server.ts';
import { ResolverCacheTracker } from '../frontends/dns/resolver-cache-tracker.ts';
import type { MemberConfig } from './config.ts';
import type { Member } from './member.ts';

/** The port `listen.dns`. */
export function dnsServer(
  {
    clusters: view,
    onError,
    quotas,
    replica,
    traffic,
  }: Pick<Member, 'clusters' | 'onError' | 'quotas' | 'replica' | 'traffic'>,
  { dns }: Pick<MemberConfig, 'dns'>,
  clock: Clock,
  onQuery: DnsServerOptions['onQuery'],
): DnsServer {
  const given = new ResolverCacheTracker(() => replica.state, clock, dns.ttlSeconds * 1_000);
  traffic.addWatchers(given);
  const answerer = new DnsResponder({ ...dns, given, random: new SystemRandom(), replica, view });
  return new DnsServer({ ...dns, answerer, clock, onError, onQuery, quotas });
}
