import { libraryProgram } from '../../processes/library-programs.ts';
import { type CallerKind, firstMissing } from './caller.ts';
import { consul } from './consul.ts';
import { dnsmasq } from './dnsmasq.ts';
import { envoyCallers } from './envoy.ts';
import { gateway } from './gateway.ts';
import { haproxy } from './haproxy.ts';
import { type Library, libraryCallers } from './library.ts';
import { nginx } from './nginx.ts';
import { nodeDriver } from './node-driver.ts';
import { proxylessCallers } from './proxyless.ts';

function driverAt(path: string): Pick<Library, 'command' | 'missing'> {
  return { command: () => [path], missing: () => firstMissing(path) };
}

export const allCallers: readonly CallerKind[] = [
  ...libraryCallers({ name: 'typescript', groups: ['node-only'], command: () => nodeDriver('typescript') }),
  ...libraryCallers({ name: 'go', ...driverAt(libraryProgram('go', 'driver')) }),
  ...libraryCallers({ name: 'python', protocols: ['http'], ...driverAt(libraryProgram('python', 'driver')) }),
  ...libraryCallers({ name: 'fastapi', protocols: ['http'], ...driverAt(libraryProgram('python', 'driver-fastapi')) }),
  ...libraryCallers({ name: 'java', ...driverAt(libraryProgram('java', 'driver')) }),
  ...libraryCallers({ name: 'spring', protocols: ['http'], ...driverAt(libraryProgram('java', 'driver-spring')) }),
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
