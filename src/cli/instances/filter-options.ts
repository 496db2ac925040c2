import type { Command } from 'commander';
import { InvalidArgumentError, Option } from 'commander';
import type { InstanceFilter, InstanceStatus, MetadataCondition } from '../../client/types.ts';
import { collecting } from '../values.ts';

type Status = Exclude<InstanceStatus, 'unrecognised'>;
const statuses: readonly string[] = ['starting', 'up', 'draining', 'down'] satisfies readonly Status[];

/** Filters on the attributes that an instance registered. */
export interface ContentFlags {
  readonly tag?: readonly string[];
  readonly meta?: readonly MetadataCondition[];
  readonly versionRange?: string;
}

/** Which instances a read returns. */
export interface FilterFlags extends ContentFlags {
  readonly zone?: readonly string[] | undefined;
  readonly region?: readonly string[];
  readonly status?: readonly Status[];
  readonly callable?: true;
}

export function withContentOptions(command: Command): Command {
  return command
    .option('--tag <tag>', 'has this tag; may be repeated, up to 16', collecting(String))
    .option(
      '--meta <condition>',
      'metadata: "key=value", "key in a,b", or "key" for any value; may be repeated, up to 16',
      collecting(parseCondition),
    )
    .option('--version, --version-range <range>', 'range of semantic versions, e.g. "^1.4" or ">=1.4.0 <2.0.0"');
}

export function withFilterOptions(command: Command): Command {
  return withContentOptions(command.optionsGroup('Filters (all must match):'))
    .option('--callable', 'can be called: up, not drained, and without a failing check')
    .option('--zone <names>', 'in one of these, separated by commas', collectingList)
    .option('--region <names>', 'in one of these, separated by commas', collectingList)
    .addOption(
      new Option('--status <statuses>', 'one of these, separated by commas: starting, up, draining, down').argParser(
        parseStatuses,
      ),
    );
}

/** Empty if no filter was given. */
export function filterOf(flags: FilterFlags): { readonly filter?: InstanceFilter } {
  const { callable, tag, meta, versionRange, zone, region, status } = flags;
  const lists = { tags: tag, metadata: meta, zones: zone, regions: region, statuses: status };
  const filter: InstanceFilter = { ...lists, versionRange, callable };
  return Object.values(filter).some((value) => value !== undefined) ? { filter } : {};
}

/** `key=value`, `key in a,b`, or `key`. Keys with spaces or equal signs can only be used by programs. */
export function parseCondition(text: string): MetadataCondition {
  const oneOf = /^([^=\s]+)\s+in\s+(.+)$/.exec(text);
  if (oneOf !== null) {
    const [, key = '', values = ''] = oneOf;
    return { key, in: valuesOf(values) };
  }
  const at = text.indexOf('=');
  if (at > 0) return { key: text.slice(0, at), equals: text.slice(at + 1) };
  if (at < 0 && /^\S+$/.test(text)) return { key: text, exists: true };
  throw new InvalidArgumentError(`"${text}" is not a valid condition; write key=value, "key in a,b" or key.`);
}

function valuesOf(text: string): string[] {
  const values = text.split(',').map((value) => value.trim());
  if (values.includes('')) throw new InvalidArgumentError(`"${text}" has an empty value; write e.g. a,b.`);
  return values;
}

function collectingList(text: string, before: readonly string[] | undefined): string[] {
  return [...(before ?? []), ...valuesOf(text)];
}

function parseStatuses(text: string, before: readonly Status[] | undefined): Status[] {
  const given = valuesOf(text);
  const wrong = given.find((status) => !statuses.includes(status));
  if (wrong !== undefined)
    throw new InvalidArgumentError(`"${wrong}" is not a status; write one of ${statuses.join(', ')}.`);
  return [...(before ?? []), ...(given as Status[])];
}
