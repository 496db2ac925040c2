/** The metadata key that names the machine of an instance whose address does not, such as a container. */
export const hostKey = 'rollcall-host';

/** Stands for all services of all namespaces, in the drain of a whole host. No service can have this name. */
export const everyService = { namespace: '*', service: '*' } as const;

export function isEveryService({ service }: { readonly service: string }): boolean {
  return service === everyService.service;
}

/** The length of the longest DNS name. */
export const hostBytesMax = 253;

/** The metadata key in which `rollcall run` says why it reports an instance as down. */
export const downReasonKey = 'rollcall-down-reason';

/**
 * The host of an instance. Drains store it, so this rule is part of the replicated format.
 *
 * @param address Of its first endpoint.
 * @param named Its metadata value for `hostKey`.
 */
export function hostName(address: string, named: string = ''): string {
  return named.length <= hostBytesMax && /^[!-~]+$/.test(named) ? named : address;
}
