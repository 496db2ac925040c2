import type { ServerResponse, IncomingMessage } from 'node:http';
import type { Forwarded } from '../headers.ts';
import type { RemoteHopLookup } from '../remote-gateways.ts';
import type { ServiceResolver } from '../../client/resolve/service-resolver.ts';
import type { Picking } from '../../client/resolve/attempts.ts';
import type { CallSpan } from '../../domain/call-span.ts';
import type { RetryBudget } from '../../domain/balance/retries.ts';

/** A service that the gateway calls. */
export interface CalledService {
  readonly name: string;
  readonly resolver: Pick<ServiceResolver, 'ageMs' | 'avoided'> & Picking;
  /** Default: there is no gateway of another cluster. */
  readonly findHop?: RemoteHopLookup;
  readonly budget: RetryBudget;
  /** The timeout for the response headers, ms. */
  readonly timeoutMs: number;
}

/** An incoming request and its destination. */
export interface HttpCall extends Forwarded {
  readonly service: CalledService;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** With the query. */
  readonly path: string;
  /** Whether the gateway serves a service of this name. */
  readonly isServed: (service: string) => boolean;
  readonly span?: CallSpan | undefined;
}
