/** Registries that a sync can read and write. */
export const writableKinds = ['consul', 'kubernetes', 'eureka', 'nacos', 'zookeeper', 'dubbo', 'etcd'] as const;
export const kinds = [...writableKinds, 'docker'] as const;
export type Kind = (typeof kinds)[number];

/** Registries whose copies need a running sync, which renews them. */
export const renewedKinds: readonly Kind[] = ['eureka', 'nacos'];

/** The record formats of the registries that have none of their own. */
export const formats: Readonly<Partial<Record<Kind, readonly string[]>>> = {
  etcd: ['grpc', 'kratos', 'go-zero'],
  zookeeper: ['spring', 'curator', 'kratos'],
};
