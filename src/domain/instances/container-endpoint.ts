// The name of an endpoint can say which container had its address, by the short id under which Docker's DNS knows it.

export function containerEndpointName(shortId: string): string {
  return `docker-${shortId}`;
}

/** Undefined: the endpoint names no container. */
export function containerIn(endpointName: string): string | undefined {
  return /^docker-([0-9a-f]{12})$/.exec(endpointName)?.[1];
}
