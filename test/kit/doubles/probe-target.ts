import type { ProbeTarget } from '../../../src/registry/health/probe.ts';

/** What a member probes, on this machine unless told otherwise. */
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
