import { type Command, InvalidArgumentError } from 'commander';
import type { HealthCheck } from '../../client/types.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { durationOption } from '../values.ts';

/** How the members check an instance. */
export interface HealthFlags {
  readonly health?: HealthCheck;
  readonly healthHost?: string;
  readonly healthInterval?: number;
  readonly healthTimeout?: number;
}

export function withHealthOptions(command: Command): Command {
  return command
    .option(
      '--health <check>',
      'let the members check the first endpoint: tcp, http:/path, https:/path, grpc, grpc:service, host if its ' +
        'machine need only answer, or ttl if the service reports itself; admin=http:/path checks the endpoint admin',
      parseHealth,
    )
    .option('--health-host <name>', 'host name that health checks send; default: the instance address')
    .addOption(durationOption('--health-interval <duration>', 'time between health checks; default: 10s'))
    .addOption(durationOption('--health-timeout <duration>', 'timeout of one health check; default: 2s'));
}

/** Returns an empty object without --health. */
export function healthOf(flags: HealthFlags): { readonly check?: HealthCheck } {
  const { health, healthHost: host, healthInterval: intervalMs, healthTimeout: timeoutMs } = flags;
  if (health === undefined) {
    const given = { 'health-host': host, 'health-interval': intervalMs, 'health-timeout': timeoutMs };
    const field = Object.entries(given).find(([, value]) => value !== undefined)?.[0];
    if (field === undefined) return {};
    throw new CliError(exitCodes.usage, `--${field} needs --health`, 'add e.g. --health tcp', { field });
  }
  return {
    check: { ...health, host, intervalMs, timeoutMs },
  };
}

/** `http:/healthz`, `admin=grpc:shop.Cart`, `tcp`: the endpoint is that of the instance, so there is no host. */
export function parseHealth(text: string): HealthCheck {
  const [, endpoint, scheme = '', detail] = /^(?:([a-z0-9.-]+)=)?([a-z]+)(?::(.*))?$/s.exec(text) ?? [];
  const check = checkOf(scheme, detail);
  if (check !== undefined) return endpoint === undefined ? check : { ...check, endpoint };
  const hint = /^(?:[^=]*=)?[a-z]+:\/\//.test(text) ? ' The members take host and port from the endpoint.' : '';
  throw new InvalidArgumentError(`"${text}" is not a health check; write e.g. tcp, http:/healthz or grpc.${hint}`);
}

function checkOf(scheme: string, detail: string | undefined): HealthCheck | undefined {
  const isSecure = scheme === 'https' || scheme === 'grpcs';
  const tls = isSecure ? { tls: true } : {};
  switch (scheme) {
    case 'tcp':
    case 'ttl':
    case 'host':
      return detail === undefined ? { kind: scheme } : undefined;
    case 'http':
    case 'https':
      if (detail === undefined) return { kind: 'http', ...tls };
      return /^\/(?!\/)/.test(detail) ? { kind: 'http', path: detail, ...tls } : undefined;
    case 'grpc':
    case 'grpcs':
      if (detail === undefined) return { kind: 'grpc', ...tls };
      return detail === '' || detail.startsWith('/') ? undefined : { kind: 'grpc', grpcService: detail, ...tls };
    default:
      return undefined;
  }
}
