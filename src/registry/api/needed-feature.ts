import { type Feature, levelAllows } from '../../domain/feature-levels.ts';
import { checkLimits } from '../../domain/limits/check-limits.ts';
import { mayHaveCheck } from '../health/check.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { CommandBody, InstanceName, SessionOperation } from '../../core/state-machine/types.ts';

export interface NeededFeature {
  readonly feature: Feature;
  /** The request field that needs the feature. */
  readonly field: string;
  /** Describes the value that needs the feature. */
  readonly value: string;
}

/**
 * The feature that a client command needs, if any: older members would halt on a name with "_", and call port 0.
 *
 * @param level The cluster's feature level.
 */
export function neededFeature(body: CommandBody, level: number): NeededFeature | undefined {
  if (levelAllows(level, 'separate-checks')) return undefined;
  const instances = instancesIn(body);
  const large = instances.find(({ spec }) => spec !== undefined && hasManyChecks(spec));
  if (large !== undefined) {
    const value = `has more than ${checkLimits.moreMaxBelowLevel9} items`;
    return { feature: 'separate-checks', field: `${large.path}.more_checks`, value };
  }
  if (levelAllows(level, 'service-underscore')) return undefined;
  const named = instances.find(({ name }) => hasNewName(name));
  if (named !== undefined) return { feature: 'service-underscore', field: `${named.path}.service`, value: underscore };
  const portless = instances.find(({ spec }) => spec !== undefined && isPortless(spec));
  return portless && { feature: 'no-port', field: `${portless.path}.endpoints[0].port`, value: 'is 0' };
}

/** Describes such a name in error messages. */
export const underscore = 'has "_"';

/** Whether the service name is invalid in early versions. */
export function hasNewName({ service }: Pick<InstanceName, 'service'>): boolean {
  return service.includes('_');
}

function hasManyChecks(spec: Uint8Array): boolean {
  return mayHaveCheck(spec) && rollcall.v1.InstanceSpec.decode(spec).moreChecks.length > checkLimits.moreMaxBelowLevel9;
}

function isPortless(spec: Uint8Array): boolean {
  return rollcall.v1.InstanceSpec.decode(spec).endpoints[0]?.port === 0;
}

interface CommandInstance {
  readonly name: InstanceName;
  readonly spec: Uint8Array | undefined;
  /** The field path in the request. */
  readonly path: string;
}

export function instancesIn(body: CommandBody): readonly CommandInstance[] {
  if ('name' in body) {
    const spec = 'spec' in body ? body.spec : undefined;
    return [{ name: body.name, spec, path: spec === undefined ? 'key' : 'instance' }];
  }
  if ('items' in body) {
    return body.items.map((item, i) => {
      return { name: item.name, spec: 'spec' in item ? item.spec : undefined, path: `items[${i}].instance` };
    });
  }
  if (!('operations' in body)) return [];
  return body.operations.map((operation, i) => {
    const spec = operation.kind === 'deregister' ? undefined : operation.spec;
    return { name: operation.name, spec, path: pathOf(operation, i) };
  });
}

function pathOf({ kind }: SessionOperation, i: number): string {
  return `write.operations[${i}].${kind}.${kind === 'deregister' ? 'key' : 'instance'}`;
}
