import { setMaxListeners } from 'node:events';
import type { ConnectionOptions, PeerCertificate, SecureContext } from 'node:tls';
import { wrongIdentityCode } from '../../domain/call-failure.ts';
import type { CallerRule } from '../../domain/security/caller-rule.ts';
import { spiffeIdIn } from '../../domain/security/spiffe-id.ts';
import type { IdentitySet } from './identity-files.ts';
import type { ResolvedEndpoint } from '../traffic/traffic-types.ts';

/**
 * An endpoint, with the settings for mutual TLS if calls need them.
 * @internal
 */
export type CalledEndpoint = ResolvedEndpoint & Partial<MutualTls['pickFields']>;

interface MutualOptions {
  readonly secureContext: SecureContext;
  readonly rejectUnauthorized: boolean;
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
  readonly servername?: string;
}

let instances = 0;

/**
 * The TLS settings for one service, one expected identity and one version of the identity files. Connections are
 * pooled by this object, since a reused connection or session skips the check of the server.
 * @internal
 */
export class MutualTls {
  /** Unique in this process. */
  readonly serial: number = (instances += 1);
  readonly rule: Pick<CallerRule, 'identity' | 'serverName'>;
  readonly set: IdentitySet;
  readonly options: MutualOptions;
  readonly #retired = new AbortController();

  constructor(service: string, rule: MutualTls['rule'], set: IdentitySet) {
    this.rule = rule;
    this.set = set;
    setMaxListeners(0, this.#retired.signal);
    const checkServerIdentity = (_host: string, { subjectaltname }: PeerCertificate): Error | undefined => {
      const presented = spiffeIdIn(subjectaltname);
      if (presented === rule.identity) return undefined;
      const message = `it presents ${presented ?? 'no SPIFFE ID'}, but ${service} has the identity ${rule.identity}`;
      return Object.assign(new Error(message), { code: wrongIdentityCode });
    };
    // An explicit `rejectUnauthorized` overrides NODE_TLS_REJECT_UNAUTHORIZED.
    const checks = { secureContext: set.context, rejectUnauthorized: true, checkServerIdentity };
    this.options = Object.freeze(rule.serverName === '' ? checks : { servername: rule.serverName, ...checks });
  }

  /** Aborted when newer settings replace these. Their connections should then close, once their calls have ended. */
  get retired(): AbortSignal {
    return this.#retired.signal;
  }

  /** The fields that a picked endpoint gets. */
  get pickFields(): {
    readonly identity: string;
    readonly tls: Readonly<ConnectionOptions>;
    readonly mutual: MutualTls;
  } {
    return { identity: this.rule.identity, tls: this.options, mutual: this };
  }

  retire(): void {
    this.#retired.abort();
  }
}
