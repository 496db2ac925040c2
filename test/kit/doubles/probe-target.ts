import type { ProbeTarget } from '../../../src/registry/health/probe.ts';

/** Builds a health probe target, on 127.0.0.1 by default. */
export function probeTarget(given: Partial<ProbeTarget> & Pick<ProbeTarget, 'kind' | 'port'>): ProbeTarget {
  return {
    address: '127.0.0.1',
    host: '',
    path: '/',
    grpcService: '',
    tls: false,
    tlsName: '',
    timeoutMs: 10_000,
    method: 'GET',
    headers: [],
    body: '',
    ...given,
  };
}
