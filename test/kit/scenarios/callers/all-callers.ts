import type { CallerKind } from './caller.ts';
import { consul } from './consul.ts';
import { dnsmasq } from './dnsmasq.ts';
import { envoyCallers } from './envoy.ts';
import { gateway } from './gateway.ts';
import { haproxy } from './haproxy.ts';
import { libraryCallers } from './library.ts';
import { nginx } from './nginx.ts';
import { nodeDriver } from './node-driver.ts';
import { proxylessCallers } from './proxyless.ts';

export const allCallers: readonly CallerKind[] = [
  ...libraryCallers({ name: 'typescript', groups: ['node-only'], command: () => nodeDriver('typescript') }),
  gateway,
  ...envoyCallers,
  ...proxylessCallers,
  dnsmasq,
  haproxy,
  nginx,
  consul,
];

export function selectorsOf(callers: readonly CallerKind[]): string[] {
  return [...new Set(['all', ...callers.map(({ name }) => name), ...callers.flatMap(({ groups }) => groups)])];
}
