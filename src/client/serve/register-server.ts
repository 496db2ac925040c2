import { once, setMaxListeners } from 'node:events';
import { isIP, isIPv6, Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import { Server as TlsServer } from 'node:tls';
import { isLoopback } from '../../base/net/loopback.ts';
import { environmentValue } from '../../base/system-environment.ts';
import { retireLimits } from '../../domain/limits/retire-limits.ts';
import { checkArguments } from '../arguments.ts';
import type { ClientDefaults } from '../client-defaults.ts';
import { ClientError } from '../client-error.ts';
import { ownAddress } from '../connection/own-address.ts';
import { checkWithin } from '../input-checks.ts';
import type { ListeningServer, ServerOptions, ServerRegistration } from './server-types.ts';
import { SharedRegistration, type SharedRegistrationParts } from './shared-registration.ts';
import { inBackground } from '../tracing/background.ts';

/** @internal */
export interface ServerParts extends Omit<SharedRegistrationParts, 'warn'> {
  readonly defaults: ClientDefaults;
  readonly servers: readonly string[];
}

/**
 * Implements RollcallClient.registerServer.
 * @internal
 */
export async function registerServer(
  parts: ServerParts,
  server: ListeningServer,
  options: ServerOptions,
): Promise<ServerRegistration> {
  checkArguments.server('', options);
  if (!(server instanceof Server)) {
    throw ClientError.invalidField(
      'server',
      "is not a server of Node.js; pass what Express's listen returns, or Fastify's server",
    );
  }
  const { defaults, servers } = parts;
  const { address: given, port: givenPort, protocol: givenProtocol, ...rest } = options;
  const { drainTimeoutMs = retireLimits.timeoutMsDefault, onLost, ttlMs, ...description } = rest;
  checkWithin('drainTimeoutMs', drainTimeoutMs, 1, 590_000);
  setMaxListeners(0, parts.closed);
  if (!server.listening) {
    await once(server, 'listening', { signal: parts.closed }).catch((error: unknown) => {
      throw parts.closed.aborted ? ClientError.closed('the client') : error;
    });
  }
  if (environmentValue('ROLLCALL_RUN') !== undefined) {
    return { id: environmentValue('ROLLCALL_ID') ?? '', retire: () => Promise.resolve() };
  }

  const place = server.address();
  const bound = typeof place === 'object' && place !== null ? place : { address: '::', port: undefined };
  const port = givenPort ?? bound.port;
  if (port === undefined) throw ClientError.invalidField('port', 'the server has none; set the port of its proxy');
  const address = given ?? (await defaultAddress(bound.address, parts));
  if (port === bound.port && isUnbound(address, bound.address)) {
    defaults.warn(
      `${options.service} is registered at ${address}, but listens on ${bound.address}; correct one of them`,
    );
  }
  const id = options.id ?? defaults.id ?? `${isIPv6(address) ? `[${address}]` : address}:${port}`;
  const protocol = givenProtocol ?? (server instanceof TlsServer ? 'https' : 'http');
  const instance = defaults.instance({ ...description, id, endpoints: [{ address, port, protocol }] });
  const group = JSON.stringify([[...servers].sort(), instance.namespace, instance.service, id, address, port]);
  const shared = new SharedRegistration({
    ...parts,
    warn: defaults.warn,
    instance,
    group,
    drainTimeoutMs,
    onLost,
    ttlMs,
  });
  server.once('close', () => void shared.retire());
  await inBackground(() => shared.start());
  const retire = (): Promise<void> => {
    // Closing a connection between two requests would lose the second one.
    server.prependListener('request', (_: unknown, response: object) =>
      Reflect.set(response, 'shouldKeepAlive', false),
    );
    return shared.retire();
  };
  return { id, retire };
}

async function defaultAddress(bound: string, { defaults, servers }: ServerParts): Promise<string> {
  const isWildcard = bound === '0.0.0.0' || bound === '::';
  if (!isWildcard && !isLoopback(bound)) return bound;
  const own = await ownAddress(servers, bound === '0.0.0.0');
  if (isWildcard) {
    // In a container, the names of members that are down may not resolve.
    const address = own ?? onlyAddress();
    if (address !== undefined && isLoopback(address)) {
      defaults.warn(`registering ${address}, which other machines cannot call; if they must, set the option address`);
    }
    if (address !== undefined) return address;
    const problem = `no address of the server on ${bound} reaches ${servers.join(', ')}`;
    throw ClientError.invalidField('address', `${problem}; set the address at which callers reach it`);
  }
  if (own !== undefined && !isLoopback(own)) {
    defaults.warn(
      `the server listens on ${bound}, which other machines cannot call; listen on ${own} or on all addresses`,
    );
  }
  return bound;
}

function onlyAddress(): string | undefined {
  const all = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const [first, second] = all.filter(({ family, internal }) => family === 'IPv4' && !internal);
  return second === undefined ? first?.address : undefined;
}

/** An address that this machine does not have may be forwarded to any other than loopback. */
function isUnbound(address: string, bound: string): boolean {
  if (bound === '::' || bound === address || isIP(address) === 0) return false;
  if (isLoopback(bound)) return true;
  const isOwn = Object.values(networkInterfaces()).some((all) => all?.some((each) => each.address === address));
  return isOwn && (bound !== '0.0.0.0' || isIPv6(address));
}
