/** Fields of a Consul service that the native fields of an instance cannot express. */
export const consulOnlyFields = {
  Port: 0,
  Tags: ['traefik.enable=true', 'traefik.http.routers.shop.rule='.padEnd(142, 'x')],
  TaggedAddresses: { grpc: { Address: 'grpc://10.0.0.3:9000', Port: 9_000 } },
  Meta: { protocol: 'grpc', empty: '' },
  Weights: { Passing: 5, Warning: 2 },
};
