import type { Clock } from '../../base/clock.ts';
import { SystemRandom } from '../../base/system-random.ts';
import type { ResolveDns } from '../../frontends/consul/nodes/agent-dns.ts';
import { readQuery } from '../../frontends/dns/query.ts';
import { DnsResponder } from '../../frontends/dns/responder.ts';
import { DnsServer } from '../../frontends/dns/dns-server.ts';
import { ResolverCacheTracker } from '../../frontends/dns/resolver-cache-tracker.ts';
import { StateTrust } from '../../frontends/dns/state-trust.ts';
import { UpstreamForwarder } from '../../frontends/dns/upstream-forwarder.ts';
import type { MemberConfig } from '../config/config.ts';
import type { Member } from '../member.ts';
import type { MeshTelemetry } from '../telemetry/mesh-telemetry.ts';

export interface MemberDns {
  /** The port `listen.dns`. */
  readonly server: DnsServer;
  /** For the queries that agents send to `listen.web`. */
  readonly resolve: ResolveDns;
}

export function memberDns(
  { clusters: view, countRequest, hosts, omitted, onError, quotas, replica, traffic }: Member,
  { dns }: Pick<MemberConfig, 'dns'>,
  clock: Clock,
  telemetry: Pick<MeshTelemetry, 'foundNothing' | 'queried' | 'unresolved'>,
): MemberDns {
  const given = new ResolverCacheTracker(() => replica.state, clock, dns.ttlSeconds * 1_000);
  traffic.addWatchers(given);
  const random = new SystemRandom();
  const responder = new DnsResponder({
    ...dns,
    given,
    noteLookup: traffic.noteLookup,
    random,
    replica,
    view,
    clock,
    hosts: hosts.resolver,
    trust: new StateTrust(replica, clock),
    onEmpty: (named, address) => {
      // Resolvers and gRPC clients also try names and prefixes that never existed.
      if (named.endpoint === '' && !named.tag.startsWith('_') && replica.state.isKnown(named.namespace, named.service))
        telemetry.foundNothing(`${named.namespace}/${named.service}`, named.tag, address);
    },
    onOmitted: (...omission) => {
      omitted.note(...omission);
      telemetry.unresolved(...omission);
    },
  });
  const onQuery: MeshTelemetry['queried'] = (outcome, address) => {
    countRequest('dns', { actor: 'dns', origin: address });
    telemetry.queried(outcome, address);
  };
  const forwarder = dns.forward ? new UpstreamForwarder({ nameServers: dns.nameServers, clock, random }) : undefined;
  return {
    server: new DnsServer({ ...dns, responder, forwarder, clock, onError, onQuery, quotas }),
    resolve: async (bytes, { ednsBytes, ...source }) => {
      const query = readQuery(bytes);
      const result = query && (await responder.answer({ ...query, ednsBytes }, source));
      if (result !== undefined) onQuery(result.code, source.address);
      return result;
    },
  };
}
