import type { Clock } from '../../base/clock.ts';
import type { QueryOutcome } from '../../frontends/dns/dns-server.ts';
import type { XdsObserver } from '../../frontends/xds/xds-server.ts';
import type { Logger } from '../../daemon/telemetry/logger.ts';
import type { MemberMetrics } from './metrics.ts';
import { RateGate } from './rate-gate.ts';

export interface MeshTelemetryOptions {
  readonly metrics: MemberMetrics;
  readonly logger: Logger;
  readonly clock: Clock;
}

/** Of each kind of line that clients cause, one in this time. */
const lineEveryMs = 10_000;
const rejectionLengthMax = 1_000;
const unanswered: Partial<Readonly<Record<QueryOutcome, string>>> = {
  unlisted: 'a DNS query gets no answer: add its network to dns.networks',
  limited: 'a network makes too many DNS queries: put a cache before the members, or raise dns.queriesPerSecondMax',
};

/** Counts and logs what xDS, DNS and the connections to other clusters do. */
export class MeshTelemetry implements XdsObserver {
  readonly #options: MeshTelemetryOptions;
  readonly #gate: RateGate;

  constructor(options: MeshTelemetryOptions) {
    this.#options = options;
    this.#gate = new RateGate(options.clock, lineEveryMs);
  }

  readonly rejected: XdsObserver['rejected'] = (type, { id: node }, { actor: identity, origin }, why) => {
    this.#options.metrics.xdsRejections.inc({ type });
    const fields = { type, node, identity, origin, why: why.slice(0, rejectionLengthMax) };
    this.#warn(`rejected ${type}`, 'a client of xDS has rejected a response, and keeps what it had', fields);
  };

  readonly leftOut: XdsObserver['leftOut'] = ({ namespace, service }, id, why) => {
    this.#options.metrics.xdsLeftOut.inc();
    this.#warn(why, `clients of xDS do not get an instance: ${why}`, { namespace, service, id });
  };

  readonly queried = (outcome: QueryOutcome, address: string): void => {
    this.#options.metrics.dnsQueries.inc({ outcome });
    const message = unanswered[outcome];
    if (message !== undefined) this.#warn(outcome, message, { address });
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
