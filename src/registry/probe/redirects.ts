import { type Probe, type ProbeResult, type ProbeTarget, type Redirect, remarks } from '../health/probe.ts';
import { authorityOf } from './authority-header.ts';
import { failures } from './failures.ts';

/** As in Go's HTTP client, which Consul uses. */
const requestsMax = 10;

/** Follows redirects within the target's timeout. Every request goes to the target's address. */
export async function followRedirects(probe: Probe, first: ProbeTarget, signal?: AbortSignal): Promise<ProbeResult> {
  const endMs = performance.now() + first.timeoutMs;
  let target = first;
  for (let count = 0; count < requestsMax; count++) {
    const result = await probe(target, signal);
    if (!('redirect' in result)) return result;
    const next = redirected(target, result.redirect);
    if (typeof next === 'number') return { failure: next };
    target = { ...next, timeoutMs: endMs - performance.now() };
    if (target.timeoutMs < 1) return { failure: failures.timeout };
  }
  return { failure: failures.status };
}

/** The next target, or the result if there is none. */
function redirected(target: ProbeTarget, { location, status }: Redirect): ProbeTarget | number {
  const from = URL.parse(`${target.tls ? 'https' : 'http'}://${authorityOf(target)}${target.path}`);
  const to = from && URL.parse(location, from.href);
  if (from === null || to === null || !/^https?:$/.test(to.protocol)) return failures.protocol;
  const host = to.hostname.replace(/^\[(.*)\]$/, '$1');
  if (to.hostname !== from.hostname && host !== target.address) return remarks.redirectNotFollowed;
  const tls = to.protocol === 'https:';
  return {
    ...target,
    path: `${to.pathname}${to.search}`,
    ...(to.origin !== from.origin && { tls, port: Number(to.port || (tls ? 443 : 80)), authority: to.host }),
    ...(status < 307 && { method: target.method === 'HEAD' ? 'HEAD' : 'GET', body: '' }),
  };
}
