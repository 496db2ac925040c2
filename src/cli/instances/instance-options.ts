import type { Command } from 'commander';
import { RollcallError } from '../../domain/errors.ts';
import { ClientError } from '../../client/client-error.ts';
import { checkInstanceId, checkNamespace, checkService } from '../../client/input-checks.ts';
import type { Endpoint, InstanceInput } from '../../client/types.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { type HealthFlags, healthOf } from './health-option.ts';
import { collecting, parseInteger, parsePair } from '../values.ts';

/** Instance attributes that `register` and `run` set, besides id and endpoints. */
export interface InstanceFlags extends HealthFlags {
  readonly tag?: readonly string[];
  readonly meta?: readonly (readonly [string, string])[];
  readonly versionLabel?: string;
  readonly weight?: number;
  readonly region?: string;
  readonly zone?: string;
}

export function withInstanceOptions(command: Command): Command {
  return command
    .option('--tag <tag>', 'tag of the instance; may be repeated, up to 64', collecting(String))
    .option('--meta <key=value>', 'metadata; may be repeated, up to 64', collecting(parsePair))
    .option('--version, --version-label <text>', 'version of the service')
    .option('--weight <number>', 'relative to other instances, 0 to 1000000; default: 100', (text) =>
      parseInteger(text),
    )
    .option('--region <name>', 'region where it runs')
    .option('--zone <name>', 'zone where it runs');
}

export interface InstanceName {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
}

/** @throws ClientError INVALID_FIELD or CliError for mistakes that can be found without contacting a member. */
export function instanceOf(
  { namespace, service, id }: InstanceName,
  endpoints: readonly Endpoint[],
  flags: InstanceFlags,
): InstanceInput {
  const { tag = [], meta = [], versionLabel: version, weight, region, zone } = flags;
  checkNamespace('namespace', namespace);
  checkGivenService(service);
  checkInstanceId('id', id);
  return {
    namespace,
    service,
    id,
    endpoints,
    tags: tag,
    metadata: metadataOf(meta),
    version,
    weight,
    region,
    zone,
    ...healthOf(flags),
  };
}

/** Runs a check of the members here, so that --dry-run fails like the real run. */
export function checkAsMember(check: () => void): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof RollcallError) || error.field === undefined) throw error;
    throw ClientError.invalidField(error.field, error.message.replace(`${error.field}: `, ''));
  }
}

export function checkGivenService(service: string): void {
  if (service === '') throw ClientError.invalidField('service', 'is empty; write its name');
  checkService('service', service);
}

function metadataOf(pairs: readonly (readonly [string, string])[]): Record<string, string> {
  const metadata = Object.fromEntries(pairs);
  if (Object.keys(metadata).length < pairs.length) {
    const hint = 'give each key once';
    throw new CliError(exitCodes.usage, 'a key of --meta is given twice', hint, { field: 'meta' });
  }
  return metadata;
}
