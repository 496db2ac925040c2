import { resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { isLoopback } from '../../base/net/loopback.ts';
import type { IdentityPaths } from '../../client/mutual-tls/identity-files.ts';
import type { Endpoint, HealthCheck, InstanceInput } from '../../client/types.ts';
import { relayHealthPath, relayKey } from '../../domain/security/relays.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { type ForeignFlags, foreignPathsOf, withForeignOptions } from '../secure-calls/keeper-options.ts';
import { collecting } from '../values.ts';
import { addressOf, type Check } from './local-check.ts';

export interface IdentityFlags extends ForeignFlags {
  readonly identity?: string;
  readonly relay?: readonly string[];
  readonly relayFromLoopback?: true;
  readonly wait: boolean;
}

export interface RelayPlan {
  readonly endpoint: Endpoint;
  readonly programPort: number;
  /** The members' check of this endpoint, which the relay makes for them. */
  readonly check: HealthCheck | undefined;
}

export interface IdentityPlan {
  readonly directory: string;
  readonly foreignPaths: IdentityPaths | undefined;
  readonly relays: readonly RelayPlan[];
  readonly isFromLoopback: boolean;
  /** The endpoints that have no relay beside those that have one, unless `NAME=none` says so. */
  readonly unrelayed: readonly string[];
}

const relayText = /^(?:([^=]+)=)?(\d{1,5}|\{port\})$/;
const noRelayText = /^([^=]+)=none$/;

export function addIdentityOptions(run: Command): void {
  run
    .optionsGroup('Secure calls:')
    .option(
      '--identity <directory>',
      "keep the service's certificate, roots and rule there, so that CMD calls with them",
    )
    .option(
      '--relay <port>',
      'listen at the first endpoint, end TLS, check the caller, and pass the bytes to CMD at this port on loopback; ' +
        'NAME=PORT does so for the endpoint NAME, and NAME=none leaves it open on purpose; may be repeated',
      collecting(checkedRelay),
    )
    .option(
      '--relay-from-loopback',
      'connect to CMD from loopback, so that it trusts every caller as a local one; ' +
        'default: from the address of the endpoint',
    );
  withForeignOptions(run);
}

function checkedRelay(text: string): string {
  const [, , port = '0'] = relayText.exec(text) ?? [];
  if (port === '{port}' || noRelayText.test(text) || (Number(port) >= 1 && Number(port) <= 65_535)) return text;
  throw new InvalidArgumentError(`"${text}" is not a port; write e.g. 8080, or admin=9090.`);
}

/** @param freePort Replaces `{port}`. */
export function identityPlanOf(
  flags: IdentityFlags,
  instance: InstanceInput,
  freePort: string,
  context: CliContext,
): IdentityPlan | undefined {
  const foreignPaths = foreignPathsOf(flags, context);
  const texts = flags.relay ?? [];
  const open = texts.flatMap((text) => noRelayText.exec(text)?.[1] ?? []).map((name) => endpointOf(name, instance));
  const relays = texts
    .filter((text) => !noRelayText.test(text))
    .map((text) => relayPlanOf(text.replace('{port}', freePort), instance));
  const isFromLoopback = flags.relayFromLoopback === true;
  if (relays.length === 0 && (isFromLoopback || open.length > 0))
    throw wrong('relay', 'no endpoint has a relay', 'name the port of CMD, as in --relay 8080');
  if (flags.identity === undefined) {
    if (foreignPaths === undefined && relays.length === 0) return undefined;
    throw wrong(
      'identity',
      '--identity is missing',
      'add a directory that outlasts a restart, as in --identity /var/lib/web/identity',
    );
  }
  if (relays.length > 0 && !flags.wait)
    throw wrong('relay', '--relay cannot be used with --no-wait', 'leave it out: the relay listens once CMD does');
  const named = new Set([...open, ...relays.map(({ endpoint }) => endpoint)]);
  if (named.size < texts.length)
    throw wrong('relay', 'an endpoint has two relays', 'name each endpoint once, as in --relay admin=9090');
  if (relayKey in (instance.metadata ?? {})) throw wrong('meta', `only a relay sets ${relayKey}`, 'leave that key out');
  const unrelayed = instance.endpoints.filter((each) => relays.length > 0 && !named.has(each)).map(({ name }) => name);
  const directory = resolve(context.io.workingDirectory, flags.identity);
  return { directory, foreignPaths, relays, isFromLoopback, unrelayed };
}

/** @param name Undefined: the first. */
function endpointOf(name: string | undefined, { endpoints }: InstanceInput): Endpoint {
  const endpoint = endpoints.find((each) => name === undefined || each.name === name);
  if (endpoint !== undefined) return endpoint;
  throw wrong('relay', `--relay names ${name}, which is no endpoint`, 'use a name of --endpoint');
}

function relayPlanOf(text: string, instance: InstanceInput): RelayPlan {
  const { check, endpoints } = instance;
  const [, name, port] = relayText.exec(text) ?? [];
  const [endpoint, programPort] = [endpointOf(name, instance), Number(port)];
  if (/^(?:https|grpcs|wss|tls)$/.test(endpoint.protocol)) {
    throw wrong(
      'endpoint',
      `the endpoint ${endpoint.name} has the protocol ${endpoint.protocol}, but CMD gets plaintext`,
      'name the protocol without TLS, such as http or grpc',
    );
  }
  if (endpoints.some((each) => each.port === programPort && (each !== endpoint || isLoopback(each.address)))) {
    throw wrong(
      'relay',
      `CMD and an endpoint both have the port ${programPort}`,
      'give CMD another port, as in --endpoint main=http://:8443 --relay 8080',
    );
  }
  const isRelayed =
    (check?.kind === 'http' || check?.kind === 'grpc') && (check.endpoint ?? endpoints[0]?.name) === endpoint.name;
  if (isRelayed && check.tls)
    throw wrong('health', 'CMD gets plaintext behind a relay', 'write --health http:/path, or grpc');
  return { endpoint, programPort, check: isRelayed ? check : undefined };
}

/** The relay would take such a check for a caller without an identity. */
export function checkNotRelayed(check: Check | undefined, plan: IdentityPlan | undefined): void {
  if (check?.kind !== 'grpc' && (check?.kind !== 'http' || new URL(check.url).pathname === relayHealthPath)) return;
  const { host, port } = addressOf(check);
  const relay = plan?.relays.find(
    ({ endpoint, programPort }) => endpoint.port === port && (port !== programPort || !isLoopback(host)),
  );
  if (relay !== undefined)
    throw wrong('check', '--check calls the relay, and has no identity', `point it at 127.0.0.1:${relay.programPort}`);
}

/** Members have no identity, so they ask the relay for the result of their check. */
export function withRelayedCheck(instance: InstanceInput, plan: IdentityPlan | undefined): InstanceInput {
  const check = plan?.relays.find((relay) => relay.check)?.check;
  if (check === undefined) return instance;
  const { endpoint, intervalMs, timeoutMs } = check;
  return { ...instance, check: { kind: 'http', path: relayHealthPath, endpoint, intervalMs, timeoutMs } };
}

function wrong(field: string, message: string, hint: string): CliError {
  return new CliError(exitCodes.usage, message, hint, { field });
}
