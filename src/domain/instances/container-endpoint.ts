// The name of an endpoint can say which container had its address, by the short id under which Docker's DNS knows it.

export function containerEndpointName(shortId: string): string {
  return `docker-${shortId}`;
}

/** Undefined: the endpoint names no container. */
export function containerIn(endpointName: string): string | undefined {
  return /^docker-([0-9a-f]{12})$/.exec(endpointName)?.[1];
}

/**
 * A host name in place of a container's IPv4 address, for the time in which no sync would notice its reuse. No name
 * server resolves it. A gateway does, and calls it only if Docker confirms that the container has the address.
 */
export function unconfirmedHost(shortId: string, address: string): string {
  return `${shortId}.${address}.unconfirmed.invalid`;
}

/** Undefined: the host is not from `unconfirmedHost`. */
export function unconfirmedIn(host: string): { readonly container: string; readonly address: string } | undefined {
  const [, container, address = ''] = /^([0-9a-f]{12})\.([\d.]+)\.unconfirmed\.invalid$/.exec(host) ?? [];
  return container === undefined ? undefined : { container, address };
}
