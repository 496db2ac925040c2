import { emitWarning, environmentValue, otherRuntime } from '../base/system-environment.ts';
import { misspelt } from '../base/text/nearest-name.ts';
import { checkArguments } from './arguments.ts';
import { ClientError } from './client-error.ts';
import type { ClientOptions } from './client-options.ts';
import { defaultNamespace } from './convert.ts';
import { checkInstanceId, checkNamespace, checkTimeout, checkZone } from './input-checks.ts';
import { clientLimits } from './limits.ts';

/**
 * Completes client options with the variables that `rollcall run` sets.
 * @internal
 */
export function withEnvironment(options: ClientOptions): ClientOptions {
  checkArguments.client('', options);
  return {
    ...options,
    zone: options.zone ?? variable('ROLLCALL_ZONE', checkZone),
    id: options.id ?? variable('ROLLCALL_ID', checkInstanceId),
    cacheDirectory: options.cacheDirectory ?? environmentValue('ROLLCALL_CACHE'),
    startTimeoutMs: options.startTimeoutMs ?? clientLimits.startTimeoutMs,
  };
}

function variable(name: string, check: (field: string, value: string) => void): string | undefined {
  const value = environmentValue(name);
  if (value !== undefined) check(name, value);
  return value;
}

function flagVariable(name: string): boolean | undefined {
  const value = environmentValue(name);
  if (value === undefined) return undefined;
  if (value !== 'true' && value !== 'false') throw ClientError.invalidField(name, 'must be true or false');
  return value === 'true';
}

/**
 * Fills a client's namespace, zone and id into the options of its calls.
 * @internal
 */
export class ClientDefaults {
  readonly zone: string | undefined;
  readonly id: string | undefined;
  /** The program's name on the map, with its namespace. */
  readonly serviceName: string | undefined;
  readonly startTimeoutMs: number | undefined;
  readonly passOverSlow: boolean;
  readonly warn: (message: string) => void;
  /** Undefined: `default`, which needs no filling in. */
  readonly #namespace: string | undefined;

  /** @throws ClientError INVALID_FIELD */
  constructor(options: ClientOptions) {
    const { id, onWarning, passOverSlow, serviceName, startTimeoutMs, zone } = options;
    // Like the servers, the namespace decides which environment a program reaches.
    const namespace = options.namespace ?? variable('ROLLCALL_NAMESPACE', checkNamespace);
    if (namespace) checkNamespace('namespace', namespace);
    if (zone) checkZone('zone', zone);
    if (id) checkInstanceId('id', id);
    if (startTimeoutMs !== undefined) checkTimeout('startTimeoutMs', startTimeoutMs);
    this.#namespace = namespace === defaultNamespace ? undefined : namespace || undefined;
    this.zone = zone || undefined;
    this.id = id || undefined;
    const isBare = this.#namespace !== undefined && serviceName?.includes('/') === false;
    this.serviceName = isBare ? `${namespace}/${serviceName}` : serviceName;
    this.startTimeoutMs = startTimeoutMs;
    this.passOverSlow = passOverSlow ?? flagVariable('ROLLCALL_PASS_OVER_SLOW') ?? true;
    this.warn = onWarning ?? emitWarning;
    const runtime = otherRuntime();
    if (runtime)
      this.warn(`${runtime} is not supported: fetch neither retries nor avoids unreachable instances; use Node.js`);
  }

  /** Adds the namespace. */
  scoped<Options extends { readonly namespace?: string | undefined }>(options: Options): Options {
    return withDefault(options, 'namespace', this.#namespace);
  }

  /** Adds namespace and zone, to an instance or to the query of a caller. */
  instance<Options extends { readonly namespace?: string | undefined; readonly zone?: string | undefined }>(
    options: Options,
  ): Options {
    return withDefault(this.scoped(options), 'zone', this.zone);
  }

  /** Adds namespace and zone to the instance of a write. */
  registration<Options extends { readonly instance: object }>(options: Options): Options {
    const instance = this.instance(options?.instance);
    return instance === options?.instance ? options : { ...options, instance };
  }

  /** Adds namespace and zone to the instances of a batch. */
  batch<Options extends { readonly instances: readonly object[] }>(options: Options): Options {
    if ((this.#namespace ?? this.zone) === undefined || !Array.isArray(options?.instances)) return options;
    return { ...options, instances: options.instances.map((each: object) => this.instance(each)) };
  }
}

/** Leaves invalid options unchanged, so that the argument checks reject them. */
function withDefault<Options>(options: Options, name: keyof Options & string, value: string | undefined): Options {
  if (value === undefined || typeof options !== 'object' || options === null) return options;
  const given = options[name] ?? undefined;
  // An empty zone means "none", but there is always a namespace.
  if (given !== undefined && (given !== '' || name === 'zone')) return options;
  const isMisspelt = ([key, each]: [string, unknown]): boolean =>
    key !== name && each !== undefined && misspelt(key, [name]) !== undefined;
  return given === undefined && Object.entries(options).some(isMisspelt) ? options : { ...options, [name]: value };
}
