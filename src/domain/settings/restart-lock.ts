const prefix = 'restart/';

/** The lock by which the instances of a service take turns to restart with new settings. */
export function restartLockOf(service: string): string {
  return prefix + service;
}

/** Maps the lock `NAMESPACE/restart/SERVICE` to `NAMESPACE/SERVICE`. Returns undefined for any other lock. */
export function restartedServiceOf(lock: string): string | undefined {
  const [, namespace, name = ''] = /^([^/*]+)\/(.*)$/.exec(lock) ?? [];
  const service = name.slice(prefix.length);
  return name.startsWith(prefix) && /^[^/*]+$/.test(service) ? `${namespace}/${service}` : undefined;
}
