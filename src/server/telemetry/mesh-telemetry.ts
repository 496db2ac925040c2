import { shortName } from '../../domain/service-target.ts';
import type { Incidents } from '../../registry/problems/incidents.ts';
import type { Clock } from '../../base/clock.ts';
import type { QueryOutcome } from '../../frontends/dns/dns-server.ts';
import type { XdsObserver } from '../../frontends/xds/xds-server.ts';
import type { Logger } from '../../daemon/telemetry/logger.ts';
import type { MemberMetrics } from './metrics.ts';
import { LogThrottle } from './log-throttle.ts';

export interface MeshTelemetryOptions {
  readonly metrics: MemberMetrics;
  readonly logger: Logger;
  readonly incidents?: Incidents;
  readonly clock: Clock;
}

/** Minimum interval between client-triggered log lines of the same kind. */
const lineEveryMs = 10_000;
const rejectionLengthMax = 1_000;
const dropWarnings: Partial<Readonly<Record<QueryOutcome, string>>> = {
  unlisted: 'dropped a DNS query: add its network to dns.networks',
  limited:
    'a network makes too many DNS queries: put a cache in front of the members, or raise dns.queriesPerSecondMax',
};

/** Metrics and logs for xDS, DNS and connections to remote clusters. */
export class MeshTelemetry implements XdsObserver {
  readonly #options: MeshTelemetryOptions;
  readonly #gate: LogThrottle;

  constructor(options: MeshTelemetryOptions) {
    this.#options = options;
    this.#gate = new LogThrottle(options.clock, lineEveryMs);
  }

  readonly rejected: XdsObserver['rejected'] = (type, { id: node }, { actor: identity, origin }, why) => {
    this.#options.metrics.xdsRejections.inc({ type });
    const fields = { type, node, identity, origin, why: why.slice(0, rejectionLengthMax) };
    this.#options.incidents?.note('xds-rejected', 'an xDS client rejects its resources', `${origin}: ${fields.why}`);
    this.#warn(`rejected ${type}`, 'an xDS client has rejected a response and keeps its old resources', fields);
  };

  readonly leftOut: XdsObserver['leftOut'] = ({ namespace, service }, id, why) => {
    this.#options.metrics.xdsLeftOut.inc();
    this.#warn('left out', `an instance is omitted from xDS responses: ${why}`, { namespace, service, id });
  };

  readonly unresolved: XdsObserver['leftOut'] = ({ namespace, service }, id, why) => {
    this.#warn('unresolved', `an instance is omitted from DNS addresses: ${why}`, { namespace, service, id });
  };

  readonly foundNothing = (target: string, tag: string, address: string): void => {
    const title = `DNS callers find no instance of ${shortName(target)}`;
    this.#options.incidents?.note(
      'lookups-fail',
      title,
      `${address} keeps looking it up${tag && ` with the tag ${tag}`}`,
      tag === '' ? target : `${target} ${tag}`,
      target,
    );
  };

  readonly queried = (outcome: QueryOutcome, address: string): void => {
    this.#options.metrics.dnsQueries.inc({ outcome });
    const message = dropWarnings[outcome];
    if (message === undefined) return;
    this.#options.incidents?.note('dns-dropped', 'DNS queries are dropped', `${address}: ${message}`);
    this.#warn(outcome, message, { address });
  };

  readonly remoteContact = (cluster: string, problem: string): void => {
    const { logger } = this.#options;
    if (problem === '') logger.info({ cluster }, 'a remote cluster is reachable again');
    else logger.warn({ cluster, problem }, 'a remote cluster is unreachable; callers get its last known instances');
  };

  #warn(kind: string, message: string, fields: Readonly<Record<string, unknown>>): void {
    const held = this.#gate.pass(kind);
    if (held !== undefined) this.#options.logger.warn(held === 0 ? fields : { ...fields, alike: held }, message);
  }
}
